// What can be done with a guest as a whole. vmha says what is ruled out, and why.

import { h } from "../dom.js";
import { storageField } from "../pickers.js";
import { mib, sizeValue } from "../text.js";
import { options, run } from "../vmha.js";
import { address } from "../widgets.js";

export const TEMPLATE = "template";
// A name stands alone on the command line, so it must not look like an option.
const NAME = "[A-Za-z_][\\w.\\-]*";
export const NEW_NAME = {
  name: "name",
  label: "New name",
  hint: "Letters, digits and . _ -",
  pattern: NAME,
  required: true,
};

/** @param {ListedGuest} [listed] */
export const isTemplate = (listed) => Boolean(listed?.tags.includes(TEMPLATE));

/** @param {string} verb @param {string} title @param {...string} words @returns {Operation} */
export const plain = (verb, title, ...words) => ({ verb, title, words: () => words });

/** @param {Values} values those that are set become flags */
export const flags = (values) =>
  Object.keys(values)
    .filter((name) => values[name])
    .map((name) => `--${name}`);

/** @param {Values} values @param {Values} present @returns {Values} those that differ */
export const changed = (values, present) =>
  Object.fromEntries(
    Object.keys(present)
      .filter((name) => values[name] !== present[name])
      .map((name) => [name, values[name]]),
  );

/** For a value that is sent whole: a colleague may have changed it since it was read.
 * @param {string} guest @param {unknown} seen @param {(now: ShownGuest) => unknown} pick */
export const unlessStill = (guest, seen, pick) => async () => {
  const { answer, text } = await run(["show", guest]);
  const now = answer && pick(answer);
  if (now === null || now === undefined)
    return `The present value cannot be read. Nothing was done. ${answer?.problem ?? text}`;
  if (JSON.stringify(now) === JSON.stringify(seen)) return "";
  return "This was changed meanwhile. Nothing was done; close this, and edit it again.";
};

/** @param {Values} values */
const tagsOf = ({ tags, template }) =>
  [...tags.split(/[\s,]+/), template && TEMPLATE].filter(Boolean);

/** @param {string} text @param {...string} path */
export const onward = (text, ...path) =>
  h("a.button.primary", { href: address(...path) }, text);

/** Obstacles that were read in another state no longer hold.
 * @param {Guest} guest @param {ListedGuest} [listed] */
export function obstaclesOf({ node, activity = null }, listed) {
  const isCurrent = listed?.node === node && listed.activity === activity;
  return listed && (isCurrent || (listed.state === "unknown" && !node))
    ? listed.obstacles
    : {};
}

/** Nothing is read until one is opened.
 * @param {Cluster} cluster @param {Guest} guest @param {ListedGuest} [listed] */
export function guestOperations(cluster, guest, listed) {
  const { name } = guest;
  const obstacles = obstaclesOf(guest, listed);
  /** @param {string} command @param {Operation} operation @returns {Operation} */
  const unless = (command, operation) => ({ ...operation, why: obstacles[command] });
  /** @param {string} verb @param {string} command */
  const simple = (verb, command) =>
    unless(command, plain(verb, `${verb} ${name}`, command, name));
  return {
    start: simple("Start", "start"),
    stop: { ...simple("Stop", "stop"), consent: "Shut down" },
    powerOff: { ...simple("Power off", "power-off"), isDanger: true },
    restart: simple("Restart", "restart"),
    reboot: unless("reboot", reboot(name)),
    move: unless("move", move(guest, cluster)),
    backUp: unless("backup create", {
      ...plain("Back up", `Back up ${name}`, "backup", "create", name),
      asksNothing: true,
    }),
    snapshot: unless("snapshot create", snapshot(guest)),
    clone: unless("clone", clone(name, listed)),
    rename: unless("rename", rename(name)),
    remove: unless("remove", remove(name, obstacles["remove --delete-disks"])),
  };
}

/** @param {Cluster} cluster @param {Guest} guest @param {ListedGuest} [listed]
 * @returns {MenuEntry[]} */
export function guestMenu(cluster, guest, listed) {
  const all = guestOperations(cluster, guest, listed);
  const power = guest.node
    ? [
        all.stop,
        { ...all.reboot, verb: "Reboot its system" },
        { ...all.restart, verb: "Restart the machine" },
        all.powerOff,
        all.move,
      ]
    : [all.start, guest.state !== "stopped" && all.stop];
  return [
    ...power,
    "-",
    all.backUp,
    all.snapshot,
    all.clone,
    "-",
    listed && editTags(listed),
    all.rename,
    all.remove,
  ];
}

/** @param {ListedGuest} guest @returns {Operation} */
export const editTags = ({ name, tags }) => ({
  verb: "Tags and template",
  title: `Edit the tags of ${name}`,
  consent: "Save",
  fields: [
    {
      name: "tags",
      label: "Tags",
      value: tags.filter((tag) => tag !== TEMPLATE).join(", "),
      hint: "Words with commas between them, such as shop, test",
      wide: true,
    },
    {
      name: "template",
      label: "Use it as a template",
      kind: "checkbox",
      value: tags.includes(TEMPLATE) ? "yes" : "",
      hint: "This only marks it as one. Keep it stopped, so that all its clones are alike.",
    },
  ],
  isUnchanged: (values) => `${tagsOf(values).sort()}` === `${[...tags].sort()}`,
  conflict: unlessStill(name, tags, (now) => now.tags),
  words: (values) => ["set", name, `tags=${tagsOf(values)}`],
});

/** @param {string} guest @returns {Operation} */
const reboot = (guest) => ({
  verb: "Reboot",
  title: `Reboot ${guest}`,
  intro: "Only its operating system restarts. Changed hardware needs Restart instead.",
  fields: [
    {
      name: "wait",
      label: "Wait at most",
      kind: "number",
      unit: "seconds",
      min: 1,
      value: "300",
    },
    {
      name: "force",
      label: "Reset it if it does not react",
      kind: "checkbox",
      hint: "It then loses what it has not yet written to its disks.",
    },
  ],
  words: ({ wait, force }) => [
    "reboot",
    guest,
    ...options({ wait }),
    ...flags({ force }),
  ],
});

/** @param {Guest} guest @param {Cluster} cluster @returns {Operation} */
const move = ({ name, node }, { nodes }) => ({
  verb: "Move",
  title: `Move ${name}`,
  fields: () => [
    {
      name: "to",
      label: "To",
      kind: nodes.length > 6 ? "choice" : "radio",
      choices: [
        ["", "Any node", "The cluster chooses"],
        ...nodes.filter((other) => other.name !== node).map(targetChoice),
      ],
    },
  ],
  words: ({ to }) => ["move", name, ...(to ? [to] : [])],
});

/** @param {ClusterNode} node @returns {Choice} */
function targetChoice({ name, state, memory_mib, memory_used_mib }) {
  const room =
    memory_mib !== null &&
    `${mib(Math.max(memory_mib - memory_used_mib, 0))} of memory not allotted`;
  return { value: name, label: name, hint: room, why: state !== "online" && state };
}

/** @param {Guest} guest @returns {Operation} */
const snapshot = ({ name: guest, node }) => ({
  verb: "Take a snapshot",
  title: `Take a snapshot of ${guest}`,
  asksNothing: true,
  fields: [
    {
      name: "name",
      label: "Name",
      pattern: "\\w[\\w.\\-]*",
      hint: "Such as before-update. Empty: the time",
    },
    {
      name: "days",
      label: "Keep for",
      kind: "number",
      unit: "days",
      min: 1,
      value: "7",
      required: true,
    },
    {
      name: "memory",
      label: "Include its memory",
      kind: "checkbox",
      hint: "A revert then resumes the running system.",
      when: () => node,
    },
    {
      name: "yes",
      label: "Allow a long pause of the guest",
      kind: "checkbox",
      hint: "Otherwise a snapshot that needs one is refused.",
      when: () => node,
    },
  ],
  words: ({ name, days, memory, yes }) => [
    "snapshot",
    "create",
    guest,
    ...(name ? [name] : []),
    `--for=${days}d`,
    ...flags({ memory, yes }),
  ],
});

/** Where a copy of a guest has its disks, and its cables. @param {string} guest @returns {Field[]} */
export const copyFields = (guest) => [
  storageField({ name: "storage", label: "Storage" }, `As ${guest}`),
  {
    name: "connect",
    label: "Plug in its network cables",
    kind: "checkbox",
    hint: `Only if DHCP or cloud-init gives it a new address. Otherwise it has that of ${guest}.`,
  },
];

/** @param {string} guest @param {ListedGuest} [listed] @returns {Operation} */
function clone(guest, listed) {
  const present = {
    cpu: String(listed?.cpu ?? ""),
    memory: listed?.memory_mib ? sizeValue(listed.memory_mib * 2 ** 20) : "",
  };
  const cloudInit = { section: "Address, by cloud-init", folded: true };
  const fixed = {
    ...cloudInit,
    when: (/** @type {Values} */ { address }) => /\d/.test(address),
  };
  /** @param {Values} values */
  const names = ({ name }) => name.trim().split(/ +/);
  return {
    verb: "Clone",
    title: `Clone ${guest}`,
    fields: () => [
      {
        ...NEW_NAME,
        pattern: `${NAME}( +${NAME})* *`,
        hint: "For several clones, put spaces between their names",
        wide: true,
      },
      { name: "cpu", label: "Processors", kind: "number", min: 1, value: present.cpu },
      { name: "memory", label: "Memory", kind: "size", value: present.memory },
      ...copyFields(guest),
      {
        name: "address",
        label: "Address",
        suggestions: ["dhcp"],
        hint: "dhcp, or such as 192.0.2.7/24",
        wide: true,
        ...cloudInit,
      },
      { name: "gateway", label: "Gateway", ...fixed },
      { name: "dns", label: "Name server", ...fixed },
    ],
    words(values) {
      const { storage, address, gateway, dns, connect } = values;
      return [
        "clone",
        guest,
        ...names(values),
        ...options({ ...changed(values, present), storage, address, gateway, dns }),
        ...flags({ connect }),
      ];
    },
    next: (values) => onward(`Open ${names(values)[0]}`, "guests", names(values)[0]),
  };
}

/** @param {string} guest @returns {Operation} */
const rename = (guest) => ({
  verb: "Rename",
  title: `Rename ${guest}`,
  fields: [{ ...NEW_NAME, value: guest }],
  isUnchanged: ({ name }) => name === guest,
  words: ({ name }) => ["rename", guest, name],
  next: ({ name }) => onward(`Open ${name}`, "guests", name),
});

/** @param {string} guest @param {string} [why] against deleting its disks @returns {Operation} */
const remove = (guest, why) => ({
  verb: "Remove",
  title: `Remove ${guest}`,
  isDanger: true,
  intro: `${guest} is shut down and leaves the cluster. Its backups stay.`,
  fields: ({ disks, typed }) => [
    {
      name: "disks",
      label: "Its disks",
      kind: "radio",
      choices: [
        ["", "Keep them", "The guest can be added again."],
        {
          value: "delete",
          label: "Delete them",
          hint: "This cannot be undone. The plan names each file.",
          why,
        },
      ],
    },
    {
      name: "typed",
      label: "Type its name",
      required: true,
      when: () => disks,
      problem: typed && typed !== guest && `Its name is ${guest}.`,
    },
  ],
  words: ({ disks }) => ["remove", guest, ...flags({ "delete-disks": disks })],
  next: () => cockpit.location.path[1] === guest && onward("All guests", "guests"),
});
