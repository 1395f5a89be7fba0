// A guest's hardware and policy, each value with the operation that changes it.

import { offer } from "../../dialog.js";
import { h } from "../../dom.js";
import { list } from "../../list.js";
import { manualLink } from "../../manual.js";
import { menu } from "../../menu.js";
import { guestOperations } from "../../operations/guest.js";
import * as changes from "../../operations/hardware.js";
import { mib, size } from "../../text.js";
import { answered, badge, card, message, note } from "../../widgets.js";
import { facts } from "./facts.js";

/** @type {Record<string, (value: number | string) => string>} */
const LIMITS = {
  cpu_percent: (value) => `${value} % of each processor`,
  cpu_weight: (value) => `processor weight ${value}`,
  disk_mib_s: (value) =>
    `${typeof value === "number" ? mib(value) : value}/s for each disk`,
  disk_iops: (value) => `${value} requests/s for each disk`,
  network_mbit_s: (value) => `${value} Mbit/s for each card`,
};

/** @param {GuestPage} page */
export function hardwareTab({ cluster, guest, reading, shown }) {
  return answered(reading, () => {
    if (!shown) return null;
    const { hardware, obstacles, next_start } = shown;
    const { restart } = guestOperations(cluster, guest, shown);
    return [
      !hardware &&
        message(
          "warning",
          "Its hardware is unknown.",
          h("p", null, shown.hardware_problem),
        ),
      obstacles.resize &&
        message(
          "busy",
          "Its hardware cannot be changed now.",
          h("p", null, obstacles.resize),
        ),
      hardware &&
        !next_start &&
        message("warning", "The definition for its next start could not be read."),
      Boolean(next_start?.length) &&
        message(
          "busy",
          h(
            "span.head",
            null,
            `From its next start: ${next_start?.join("; ")}`,
            offer(restart),
          ),
        ),
      h(
        "div.columns",
        null,
        hardware && machineCard(shown, hardware),
        policyCard(shown),
      ),
      hardware && [disksCard(shown, hardware), networkCard(shown, hardware)],
    ];
  });
}

/** @param {ShownGuest} guest @param {GuestHardware} hardware */
function machineCard(guest, hardware) {
  const { cpu, memory_mib } = guest;
  const { firmware, current_memory_mib: current, cpu_model, boot_order } = hardware;
  const features = [
    firmware.toUpperCase(),
    hardware.can_secure_boot && "supports Secure Boot",
    hardware.has_tpm && "TPM",
  ];
  return card(
    guest.kind === "container" ? "Container" : "Machine",
    null,
    facts([
      [
        "Processors",
        [cpu ?? "unknown", cpu_model && h("span.note", null, ` × ${cpu_model}`)],
        changes.editSize(guest),
      ],
      [
        "Memory",
        memory_mib ? [current && `${mib(current)} of `, mib(memory_mib)] : "unknown",
        changes.editSize(guest),
      ],
      [
        "Boot order",
        firmware &&
          (boot_order.map((device) => (device === "hd" ? "disk" : device)).join(", ") ||
            "The default"),
        Boolean(firmware) && changes.editBoot(guest, hardware),
      ],
      ["Firmware", features.filter(Boolean).join(", ")],
      ["Type", hardware.machine],
    ]),
  );
}

/** @param {ShownGuest} guest */
function policyCard(guest) {
  const { guest_class, priority, recovery } = guest.policy;
  const limits = Object.entries(guest.class_limits[guest_class ?? ""] ?? {}).map(
    ([key, value]) => h("p", null, LIMITS[key]?.(value) ?? `${key}: ${value}`),
  );
  /** @param {string} key */
  const names = (key) => [guest.entry?.[key] ?? []].flat().join(", ");
  return card(
    "Policy",
    offer(changes.editPolicy(guest)),
    facts([
      ["Class", guest_class ?? (guest.entry && "None")],
      ["Priority", String(priority)],
      [
        "Recovery",
        changes.RECOVERIES.find(([word]) => word === recovery)?.[1] ?? recovery,
      ],
      ["Prefers", names("prefer")],
      ["Starts after", names("after")],
      limits.length
        ? [
            "Class limits",
            [limits, note("They hold once they are applied.")],
            changes.applyLimits(guest),
          ]
        : ["Limits", manualLink("Are set by class", "how-to/guest-limits.md")],
    ]),
  );
}

/** @param {ShownGuest} guest @param {GuestHardware} hardware */
function disksCard(guest, { disks, removed_disks }) {
  const drive = disks.find(({ device }) => device === "cdrom"); // --iso means the first
  /** @param {GuestDisk} disk */
  function actions(disk) {
    const label = `Actions of ${disk.target}`;
    if (disk === drive)
      return [
        offer(changes.insertIso(guest, disk)),
        menu(label, [
          disk.source
            ? changes.eject(guest)
            : { ...changes.eject(guest), why: "The drive is empty" },
        ]),
      ];
    return (
      ["disk", "lun"].includes(disk.device) && [
        !disk.is_read_only && offer(changes.growDisk(guest, disk)),
        menu(label, [changes.removeDevice(guest, "disk", disk.target)]),
      ]
    );
  }
  return card(
    guest.storage ? `Disks on ${guest.storage}` : "Disks",
    guest.kind !== "container" && [
      offer(changes.moveDisks(guest)),
      offer(changes.addDisk(guest)),
    ],
    moveView(guest),
    list({
      id: `disks of ${guest.name}`,
      rows: disks,
      key: ({ target }) => target,
      empty: "It has no disk.",
      columns: [
        { label: "Disk", cell: (disk) => [disk.target, note(kindOf(disk))] },
        {
          label: "Size",
          cell: ({ size_bytes, problem }) =>
            size_bytes === null ? problem && "unknown" : size(size_bytes),
        },
        {
          label: "On the storage",
          cell: ({ used_bytes }) => used_bytes !== null && size(used_bytes),
        },
        {
          label: "Source",
          phone: "bare",
          cell: ({ source, problem }) =>
            h("div.guest-path", null, source || "Empty", note(problem)),
        },
        { label: "Actions", cell: actions },
      ],
    }),
    facts(
      Object.entries(removed_disks).map(([name, source]) => [
        `Removed: ${name}`,
        `Its data was left in ${source}`,
        changes.attachDisk(guest, name),
      ]),
    ),
  );
}

/** @param {GuestDisk} disk */
function kindOf({ device, bus, format, is_read_only }) {
  if (device === "cdrom") return "CD drive";
  return [device !== "disk" && device, bus, format, is_read_only && "read-only"]
    .filter(Boolean)
    .join(", ");
}

/** @param {ShownGuest} guest */
function moveView({ name, storage_move }) {
  if (!storage_move) return null;
  const { storage, has_switched } = storage_move;
  const text = has_switched
    ? `The disks have moved to ${storage}. The old ones still take room.`
    : `The move to ${storage} has not ended. Tasks shows whether it still runs.`;
  return message(
    "busy",
    h("span.head", null, text, offer(changes.endDiskMove(name, has_switched))),
  );
}

/** @param {ShownGuest} guest @param {GuestHardware} hardware */
function networkCard(guest, { interfaces }) {
  /** @param {GuestInterface} own */
  const actions = (own) =>
    own.mac && [
      offer(changes.switchCable(guest, own)),
      menu(`Actions of ${own.mac}`, [
        own.type === "bridge" && changes.editVlan(guest, own),
        changes.removeDevice(guest, "card", own.mac),
      ]),
    ];
  return card(
    "Network cards",
    [
      interfaces.length > 0 && offer(changes.changeAddress(guest)),
      offer(changes.addCard(guest)),
    ],
    list({
      id: `cards of ${guest.name}`,
      rows: interfaces,
      key: (own) => String(interfaces.indexOf(own)),
      empty: "It has no network card.",
      columns: [
        {
          label: "Card",
          cell: ({ mac, model }) => [mac || "No fixed MAC", note(model)],
        },
        { label: "Network", cell: ({ source, type }) => source || type },
        { label: "VLAN", cell: ({ vlans }) => vlans.join(", ") || "untagged" },
        {
          label: "Cable",
          cell: ({ is_connected }) =>
            is_connected ? "plugged in" : badge("unplugged"),
        },
        { label: "Actions", cell: actions },
      ],
    }),
    interfaces.length > 0 &&
      guest.node &&
      note(`Addresses: ${guest.addresses?.join(", ") ?? "unknown"}`),
  );
}
