// The operations that the page offers: their forms, and the command line of each.
// A value is joined to its option with "=", so that no text can become an option.

/** @param {Record<string, string>} values empty ones are left out */
const options = (values) =>
  Object.entries(values)
    .filter(([, value]) => value)
    .map(([name, value]) => `--${name}=${value}`);

/** @param {string} verb @param {string} title @param {...string} words @returns {Operation} */
const plain = (verb, title, ...words) => ({ verb, title, words: () => words });

const NAME = { name: "name", label: "Name", pattern: "[^\\-].*" };
const CPU = { name: "cpu", label: "Processors", inputmode: "numeric" };
const MEMORY = { name: "memory", label: "Memory", hint: "Such as 512M or 8G" };

/** @param {string} guest */
export const start = (guest) => plain("Start", `Start ${guest}`, "start", guest);
/** @param {string} guest */
export const stop = (guest) => plain("Stop", `Stop ${guest}`, "stop", guest);
/** @param {string} guest */
export const powerOff = (guest) =>
  plain("Power off", `Power off ${guest}`, "power-off", guest);
/** @param {string} guest */
export const restart = (guest) =>
  plain("Restart", `Restart ${guest}`, "restart", guest);

/** @param {Guest} guest @param {Cluster} cluster @returns {Operation} */
export function move({ name, node }, { nodes }) {
  const others = nodes
    .filter((other) => other.name !== node)
    .map(({ name }) => [name, name]);
  return {
    verb: "Move",
    title: `Move ${name}`,
    fields: [
      { name: "to", label: "To", choices: [["", "Pacemaker's choice"], ...others] },
    ],
    words: ({ to }) => ["move", name, ...(to ? [to] : [])],
  };
}

/** @param {string} guest @returns {Operation} */
export const resize = (guest) => ({
  verb: "Resize",
  title: `Resize ${guest}`,
  fields: [
    { ...CPU, hint: "An empty field changes nothing" },
    MEMORY,
    { name: "disk", label: "Grow a disk", hint: "Such as vda=200G or vda=+10G" },
    { name: "new-disk", label: "Add a disk", hint: "Its size, such as 40G" },
    {
      name: "when",
      label: "When",
      choices: [
        ["", "Now"],
        ["later", "At its next start"],
      ],
    },
  ],
  words: ({ when, ...sizes }) => [
    "resize",
    guest,
    ...options(sizes),
    ...(when ? ["--next-start"] : []),
  ],
});

/** @param {Record<string, string>} values */
const isImage = ({ source }) => source === "image";

/** @type {Operation} */
export const create = {
  verb: "Create",
  title: "Create a guest",
  fields: [
    { ...NAME, required: true },
    { name: "description", label: "Description" },
    {
      name: "source",
      label: "Source",
      choices: [
        ["image", "A cloud image or disk"],
        ["iso", "An installer (ISO)"],
      ],
    },
    { name: "file", label: "File", hint: "Its path on this node", required: true },
    { ...CPU, value: "2" },
    { ...MEMORY, value: "2G" },
    { name: "disk", label: "Disk", hint: "Such as 40G" },
    { name: "class", label: "Class", hint: "Of the cluster file; may be empty" },
    {
      name: "storage",
      label: "Storage",
      hint: "Empty: the folder of the other guests",
    },
    {
      name: "network",
      label: "Network",
      hint: "A bridge, or none. Empty: vmha's choice",
    },
    {
      name: "key",
      label: "SSH key",
      hint: "A public key's path on this node",
      when: isImage,
    },
  ],
  words: ({ name, source, file, key, ...rest }) => [
    ...["create", name],
    ...options({ [source]: file, ...rest, "ssh-key": isImage({ source }) ? key : "" }),
  ],
};

/** @param {string} guest @returns {Operation} */
export const backUp = (guest) => ({
  ...plain("Back up", `Back up ${guest}`, "backup", "create", guest),
  asksNothing: true,
});

/** @param {string} guest @param {string} copy @returns {Operation} */
export const restore = (guest, copy) => ({
  verb: "Restore",
  title: `Restore ${guest} from ${copy}`,
  fields: [
    {
      name: "as",
      label: "As a new guest",
      hint: `Its name. Empty: restore ${guest} itself`,
    },
  ],
  words: ({ as }) => ["backup", "restore", guest, ...options({ at: copy, as })],
});

/** @param {string} guest */
export const confirmRestore = (guest) =>
  plain("Accept", `Accept the restore of ${guest}`, "backup", "confirm", guest);
/** @param {string} guest */
export const revertRestore = (guest) =>
  plain("Undo", `Undo the restore of ${guest}`, "backup", "revert", guest);

/** @param {string} guest @returns {Operation} */
export const snapshot = (guest) => ({
  verb: "Take a snapshot",
  title: `Take a snapshot of ${guest}`,
  asksNothing: true,
  fields: [
    { ...NAME, hint: "Empty: the time" },
    { name: "for", label: "Keep for", value: "7d", hint: "Such as 12h, 3d or 2w" },
    {
      name: "memory",
      label: "Contents",
      choices: [
        ["", "Disks"],
        ["--memory", "Disks and memory"],
      ],
    },
    {
      name: "long",
      label: "If it needs a long pause",
      choices: [
        ["", "Refuse"],
        ["--yes", "Pause the guest"],
      ],
    },
  ],
  words: ({ name, memory, long, ...kept }) =>
    ["snapshot", "create", guest, name, ...options(kept), memory, long].filter(Boolean),
});

/** @param {string} guest @param {string} name */
export const revertSnapshot = (guest, name) =>
  plain("Revert", `Revert ${guest} to ${name}`, "snapshot", "revert", guest, name);

/** @param {string} guest @param {string} name @returns {Operation} */
export const deleteSnapshot = (guest, name) => ({
  ...plain("Delete", `Delete the snapshot ${name}`, "snapshot", "delete", guest, name),
  asksNothing: true,
});

/** @param {string} node @returns {Operation} */
export const maintain = (node) => ({
  verb: "Maintain",
  title: `Maintain ${node}`,
  fields: [
    {
      name: "command",
      label: "Command",
      hint: "Runs as root on the empty node, and may reboot it. Without one, the node stays empty until you resume.",
    },
  ],
  words: ({ command }) => [
    "maintain",
    node,
    ...(command.trim() ? ["--", command] : []),
  ],
});

/** @type {Operation} */
export const resumeMaintenance = {
  ...plain("Resume", "Resume the maintenance", "maintain", "--resume"),
  unplanned:
    "The maintenance continues as it was agreed. Work by hand counts as finished.",
};

/** @type {Operation} */
export const undoMaintenance = {
  ...plain("Undo", "Undo the maintenance", "maintain", "--undo"),
  unplanned: "The node that is being worked on comes back, and no other one is begun.",
};

const FAULTS = Object.entries({
  cut: "its cluster network is cut",
  power: "its fence device switches it off",
  freeze: "its cluster software hangs",
  controller: "its controller is silent, then it is cut off",
  storage: "its storage hangs",
  libvirtd: "libvirt's daemon is killed",
  "libvirtd-hang": "libvirt's daemon hangs",
}).map(([fault, text]) => [fault, `${fault}: ${text}`]);

/** @param {string} node @returns {Operation} */
export const drill = (node) => ({
  verb: "Drill",
  title: `Drill ${node}`,
  fields: [{ name: "fault", label: "Fault", choices: FAULTS }],
  words: ({ fault }) => ["drill", fault, node],
});
