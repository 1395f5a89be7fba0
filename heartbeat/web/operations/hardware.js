// Changes of one guest's hardware and policy. Each form begins with the present values,
// and only those that were changed get on the command line.

import { isoField, networkField, storageField } from "../pickers.js";
import { size, sizeValue } from "../text.js";
import { options } from "../vmha.js";
import { changed, flags, plain, unlessStill } from "./guest.js";

export const RECOVERIES = [
  ["auto", "Automatic", "it is restarted, moved and retried"],
  ["service", "By its service", "also restarted if that stays silent"],
  ["manual", "Manual", "no retries or moves"],
];

/** `words` of the change are the options of vmha resize.
 * @param {ShownGuest} guest @param {Operation} change @returns {Operation} */
const resize = ({ name, obstacles }, change) => ({
  ...change,
  why: obstacles.resize ?? change.why,
  words: (values) => [
    "resize",
    name,
    ...change.words(values),
    ...flags({ "next-start": values.when }),
  ],
});

/** @param {ShownGuest} guest @returns {Field} */
const when = ({ node, obstacles }) => ({
  name: "when",
  label: "When",
  kind: "radio",
  when: () => node && !obstacles["resize --next-start"],
  choices: [
    ["", "Now", "While it runs"],
    ["later", "At its next start", "For what a running guest cannot take"],
  ],
});

/** @param {Values} present @returns {(values: Values) => boolean} */
const sameAs = (present) => (values) => !Object.keys(changed(values, present)).length;

/** @param {ShownGuest} guest @param {string} title @param {Field[]} fields named by the keys of vmha set
 * @returns {Operation} */
export function settings({ name }, title, fields) {
  const present = Object.fromEntries(
    fields.map(({ name, value = "" }) => [name, value]),
  );
  return {
    verb: "Edit",
    title,
    consent: "Save",
    fields,
    isUnchanged: sameAs(present),
    words: (values) => [
      "set",
      name,
      ...Object.entries(changed(values, present)).map((pair) => pair.join("=")),
    ],
  };
}

/** @param {ShownGuest} guest */
export function editPolicy(guest) {
  const { name, entry, class_limits, obstacles } = guest;
  /** @type {Field[]} */
  const fields = [
    {
      name: "class",
      label: "Class",
      choices: [["", "None"], ...Object.keys(class_limits).map((name) => [name, name])],
      hint: "It gives priority, backups and limits",
    },
    {
      name: "priority",
      label: "Priority",
      kind: "number",
      placeholder: "As its class",
      hint: "If not all guests fit, higher ones run",
    },
    { name: "prefer", label: "Preferred nodes", hint: "The best first, with commas" },
    {
      name: "after",
      label: "Starts after",
      hint: "Guests or storage that it needs, with commas",
    },
    {
      name: "answers",
      label: "Service",
      hint: "What must answer, such as tcp/5432 or a URL",
      wide: true,
    },
    {
      name: "recovery",
      label: "Recovery",
      choices: [["", "As its class"], ...RECOVERIES],
      wide: true,
    },
  ];
  const operation = settings(
    guest,
    `Edit the policy of ${name}`,
    fields.map((field) => ({ ...field, value: String(entry?.[field.name] ?? "") })),
  );
  const unread = !entry && "this node has no current copy of the cluster's file";
  return { ...operation, why: obstacles["set class"] ?? unread };
}

/** @param {ShownGuest} guest @returns {Operation} */
export const applyLimits = ({ name, obstacles }) => ({
  ...plain("Apply", `Apply the limits to ${name}`, "limit", name),
  why: obstacles.limit,
});

/** @param {ShownGuest} guest */
export const describe = (guest) =>
  resize(guest, {
    verb: "Edit",
    title: `Edit the description of ${guest.name}`,
    why: guest.obstacles["resize --description"],
    consent: "Save",
    fields: [
      {
        name: "text",
        label: "Description",
        kind: "lines",
        rows: 5,
        value: guest.description ?? "",
      },
    ],
    isUnchanged: sameAs({ text: guest.description ?? "" }),
    conflict: unlessStill(guest.name, guest.description, (now) => now.description),
    words: ({ text }) => [`--description=${text}`],
  });

/** @param {ShownGuest} guest */
export function editSize(guest) {
  const memory_mib = guest.hardware?.current_memory_mib ?? guest.memory_mib;
  const present = {
    cpu: String(guest.cpu ?? ""),
    memory: memory_mib ? sizeValue(memory_mib * 2 ** 20) : "",
  };
  return resize(guest, {
    verb: "Edit",
    title: `Edit processors and memory of ${guest.name}`,
    consent: "Resize",
    fields: [
      {
        name: "cpu",
        label: "Processors",
        kind: "number",
        min: 1,
        value: present.cpu,
        required: true,
      },
      {
        name: "memory",
        label: "Memory",
        kind: "size",
        value: present.memory,
        required: true,
      },
      when(guest),
    ],
    isUnchanged: sameAs(present),
    words: (values) => options(changed(values, present)),
  });
}

/** @param {ShownGuest} guest @param {GuestHardware} hardware */
export function editBoot(guest, { disks, interfaces, boot_order }) {
  const order = boot_order.map(
    (device) => ({ hd: "disk", fd: "floppy" })[device] ?? device,
  );
  const named = [
    ...disks
      .filter(({ device }) => device !== "filesystem")
      .map(({ target, device }) => [
        target,
        target,
        device === "cdrom" ? "CD drive" : device,
      ]),
    ...interfaces.filter(({ mac }) => mac).map(({ mac }) => [mac, mac, "network"]),
  ];
  const kinds = order.filter((kind) => !named.some(([name]) => name === kind));
  const devices = [...kinds.map((kind) => [kind, `Its first ${kind}`]), ...named];
  const length = Math.max(order.length, Math.min(named.length, 3));
  const ranks = Array.from({ length }, (_, at) => `boot${at}`);
  /** @param {Values} values */
  const chosen = (values) =>
    ranks
      .map((rank) => values[rank])
      .filter(Boolean)
      .join();
  /** A device that is put first pushes the others down. @param {Values} values */
  const fields = (values) =>
    ranks.map((name, at) => {
      const earlier = ranks.slice(0, at).map((rank) => values[rank]);
      const left = devices.filter(([device]) => !earlier.includes(device));
      const next = order.find((device) => !earlier.includes(device));
      return {
        name,
        label: `Device ${at + 1}`,
        value: earlier.includes("") ? "" : next,
        choices: at ? [["", "None"], ...left] : left,
        wide: true,
      };
    });
  return resize(guest, {
    verb: "Edit",
    title: `Edit the boot order of ${guest.name}`,
    consent: "Save",
    intro: "The order holds from its next start.",
    fields,
    isUnchanged: (values) => chosen(values) === order.join(),
    conflict: unlessStill(guest.name, boot_order, (now) => now.hardware?.boot_order),
    words: (values) => [`--boot=${chosen(values)}`],
  });
}

/** @param {ShownGuest} guest */
export const addDisk = (guest) =>
  resize(guest, {
    verb: "Add a disk",
    title: `Add a disk to ${guest.name}`,
    fields: [
      {
        name: "size",
        label: "Size",
        kind: "size",
        value: "20G",
        required: true,
        hint: "On the storage of its first disk",
      },
      when(guest),
    ],
    words: ({ size }) => [`--new-disk=${size}`],
  });

/** @param {ShownGuest} guest @param {GuestDisk} disk */
export const growDisk = (guest, { target, size_bytes }) =>
  resize(guest, {
    verb: "Grow",
    title: `Grow ${target} of ${guest.name}`,
    intro:
      "A disk never becomes smaller again. Afterwards, grow the file system in the guest.",
    fields: [
      {
        name: "size",
        label: "New size",
        kind: "size",
        required: true,
        value: size_bytes ? sizeValue(size_bytes) : "",
        hint: `Now: ${size_bytes === null ? "unknown" : size(size_bytes)}`,
      },
    ],
    words: ({ size }) => [`--disk=${target}=${size}`],
  });

/** @param {ShownGuest} guest @param {"disk" | "card"} kind @param {string} device */
export const removeDevice = (guest, kind, device) =>
  resize(guest, {
    ...plain("Remove", `Remove the ${kind} ${device}`, `--remove-${kind}=${device}`),
    isDanger: true,
    fields: guest.node ? [when(guest)] : undefined,
  });

/** @param {ShownGuest} guest @param {string} disk */
export const attachDisk = (guest, disk) =>
  resize(guest, {
    ...plain("Attach", `Attach ${disk} again`, `--attach-disk=${disk}`),
    fields: guest.node ? [when(guest)] : undefined,
  });

/** @param {ShownGuest} guest @param {GuestDisk} drive */
export const insertIso = (guest, { source }) =>
  resize(guest, {
    verb: "Insert",
    title: `Insert an ISO into ${guest.name}`,
    fields: () => [isoField({ name: "iso", label: "ISO", value: source })],
    words: ({ iso }) => [`--iso=${iso}`],
  });

/** @param {ShownGuest} guest */
export const eject = (guest) =>
  resize(guest, plain("Eject", `Eject the ISO of ${guest.name}`, "--eject"));

/** @param {ShownGuest} guest @returns {Operation} */
export const moveDisks = ({ name, node, storage, obstacles }) => ({
  verb: "Move the disks",
  title: `Move the disks of ${name}`,
  why: obstacles["move --storage"],
  intro: "The old disks stay until you delete them.",
  fields: () => [
    storageField({
      name: "to",
      label: "To",
      value: "",
      hint: storage && `They are on ${storage} now`,
    }),
    {
      name: "speed",
      label: "Copy at most",
      kind: "number",
      unit: "MiB/s",
      min: 1,
      placeholder: "No limit",
      when: () => node,
    },
  ],
  words: ({ to, speed }) => [
    "move",
    name,
    ...options({ storage: to, "mib-per-s": speed }),
  ],
});

/** @param {string} guest @param {boolean} hasSwitched */
export const endDiskMove = (guest, hasSwitched) =>
  hasSwitched
    ? plain(
        "Delete the old disks",
        `Delete the old disks of ${guest}`,
        "move",
        guest,
        "--confirm",
      )
    : plain(
        "Give up",
        `Give up the move of the disks of ${guest}`,
        "move",
        guest,
        "--abort",
      );

/** @param {ShownGuest} guest */
export const addCard = (guest) =>
  resize(guest, {
    verb: "Add a card",
    title: `Add a card to ${guest.name}`,
    fields() {
      const more = { section: "Model and address", folded: true };
      return [
        networkField({ name: "network", label: "Network", wide: true }),
        when(guest),
        {
          name: "model",
          label: "Model",
          choices: [
            ["", "virtio"],
            ["e1000e", "e1000e", "needs no extra driver"],
          ],
          ...more,
        },
        {
          name: "mac",
          label: "MAC address",
          pattern: "[0-9A-Fa-f:]{17}",
          placeholder: "A new one",
          ...more,
        },
      ];
    },
    words({ network, model, mac }) {
      const given = Object.entries({ model, mac }).filter(([, value]) => value);
      return [`--add-card=${[network, ...given.map((pair) => pair.join("="))]}`];
    },
  });

/** @param {ShownGuest} guest @param {GuestInterface} card */
export const editVlan = (guest, { mac, vlans }) =>
  resize(guest, {
    verb: "Change the VLAN",
    title: `Change the VLAN of ${mac}`,
    why: guest.obstacles["resize --vlan"],
    fields: [
      {
        name: "vlan",
        label: "VLAN",
        kind: "number",
        min: 1,
        max: 4094,
        hint: "Empty: untagged",
        value: String(vlans[0] ?? ""),
      },
    ],
    isUnchanged: sameAs({ vlan: vlans.join() }),
    words: ({ vlan }) => [`--vlan=${mac}=${vlan || "none"}`],
  });

/** @param {ShownGuest} guest @param {GuestInterface} card */
export const switchCable = (guest, { mac, is_connected }) =>
  resize(guest, {
    why: guest.obstacles["resize --connect"],
    ...(is_connected
      ? plain("Unplug", `Unplug ${mac}`, `--disconnect=${mac}`)
      : plain("Plug in", `Plug in ${mac}`, `--connect=${mac}`)),
  });

/** @param {ShownGuest} guest */
export const plugAll = (guest) =>
  resize(guest, plain("Plug in", `Plug in the cables of ${guest.name}`, "--connect"));

/** @param {ShownGuest} guest @returns {Operation} */
export function changeAddress({ name, addresses, obstacles }) {
  const own = addresses?.filter((address) => !address.includes(":")) ?? [];
  const ip = { pattern: "[0-9.]+", required: true };
  return {
    verb: "Change the address",
    title: `Change the address of ${name}`,
    why: obstacles.address,
    intro:
      "For Linux with qemu-guest-agent. The guest keeps the new address only if the nodes can reach it.",
    fields: [
      { name: "old", label: "Present address", value: own[0], suggestions: own, ...ip },
      { name: "to", label: "New address", hint: "IPv4, in the same network", ...ip },
      {
        name: "keep",
        label: "Keep the old one for",
        kind: "number",
        unit: "minutes",
        min: 1,
        value: "60",
      },
    ],
    words: ({ old, to, keep }) => ["address", name, old, to, ...options({ keep })],
  };
}
