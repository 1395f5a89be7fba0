// A guest's backup schedule, and the ways back to a backup or a snapshot.

import { moment } from "../text.js";
import { options } from "../vmha.js";
import { NEW_NAME, copyFields, flags, onward, plain } from "./guest.js";
import { settings } from "./hardware.js";

/** @type {[rule: KeepRule, label: string, usual: number][]} */
export const KEEP_RULES = [
  ["last", "Newest", 3],
  ["daily", "Daily", 7],
  ["weekly", "Weekly", 4],
  ["monthly", "Monthly", 0],
];

/** @param {ShownGuest} guest @returns {Operation} */
export function editSchedule(guest) {
  const { name, backup_settings: now, entry } = guest;
  const more = { section: "Compression, warning, off site", folded: true };
  /** @type {Field[]} */
  const kept = KEEP_RULES.map(([rule, label, usual]) => ({
    name: `backup.keep.${rule}`,
    label,
    kind: "number",
    min: 0,
    required: true,
    value: String(now?.[`keep_${rule}`] ?? usual),
    section: "Backups to keep; all others are deleted",
  }));
  const operation = settings(
    guest,
    now ? `Edit the schedule of ${name}` : `Set up backups of ${name}`,
    [
      {
        name: "backup.folder",
        label: "Folder",
        value: now?.folder,
        required: true,
        wide: true,
        hint: now
          ? "If you change it, the earlier backups stay in the old folder"
          : "Shared by all nodes, and not on the storage of the guests' disks",
      },
      {
        name: "backup.every_h",
        label: "Every",
        kind: "number",
        unit: "hours",
        min: 1,
        required: true,
        value: String(now?.every_h ?? 24),
      },
      {
        name: "backup.at",
        label: "At",
        kind: "time",
        value: now?.at && now.at.padStart(5, "0"),
        hint: "By the node's clock. Empty: at any hour",
      },
      ...kept,
      {
        name: "backup.compression",
        label: "Compression",
        choices: [
          ["none", "None"],
          ["zstd", "zstd"],
        ],
        value: now?.compression ?? "none",
        ...more,
      },
      {
        name: "backup.rpo_h",
        label: "Warn if the newest is older than",
        kind: "number",
        unit: "hours",
        min: 1,
        placeholder: "Two intervals",
        value: String(now?.rpo_h || ""),
        ...more,
      },
      {
        name: "backup.offsite_file",
        label: "Off site",
        hint: "The path of the file with restic's settings, on each node",
        value: now?.offsite_file,
        wide: true,
        ...more,
      },
    ],
  );
  const intro =
    now &&
    entry &&
    !entry.backup &&
    `After a change, ${name} has a schedule of its own, and no longer follows its class.`;
  return { ...operation, verb: now ? "Edit" : "Set up backups", intro };
}

/** @param {string} guest @returns {Operation} */
export const dropSchedule = (guest) => ({
  ...plain(
    "Remove its own schedule",
    `Remove its own schedule from ${guest}`,
    "set",
    guest,
    "backup=",
  ),
  isDanger: true,
});

/** @param {string} guest @param {string} action @param {string} verb @param {string} unplanned
 * @returns {Operation} */
const upkeep = (guest, action, verb, unplanned) => ({
  ...plain(verb, `${verb}: ${guest}`, "backup", action, guest),
  asksNothing: true,
  unplanned,
});

/** @param {ShownGuest} guest @returns {MenuEntry[]} */
export const backupMenu = ({ name, backup_settings }) => [
  {
    ...plain(
      "Back up in full",
      `Back up in full: ${name}`,
      "backup",
      "create",
      name,
      "--full",
    ),
    asksNothing: true,
  },
  upkeep(
    name,
    "verify",
    "Verify the backups",
    "All its backups are read again, and compared with their checksums.",
  ),
  Boolean(backup_settings?.offsite_file) &&
    upkeep(
      name,
      "send",
      "Send off site",
      "Its newest verified backup is stored off site. Expired ones are deleted there.",
    ),
];

/** @param {string} guest @param {Backup} copy @returns {Operation} */
export const restore = (guest, copy) => ({
  verb: "Restore",
  title: `Restore ${guest} from ${moment(copy.at_s)}`,
  why: copy.flaw,
  fields: ({ how }) => [
    {
      name: "how",
      label: "How",
      kind: "radio",
      choices: [
        [
          "",
          "In place",
          "It is stopped, and gets the disks of the backup. Its present disks stay until you accept the restore.",
        ],
        [
          "live",
          "Live",
          "The same, but it starts from the backup at once, and the data is copied while it runs.",
        ],
        ["new", "As a new guest", `${guest} stays as it is.`],
      ],
    },
    how === "live" && {
      name: "speed",
      label: "Copy at most",
      kind: "number",
      unit: "MiB/s",
      min: 1,
      placeholder: "No limit",
    },
    ...(how === "new"
      ? [{ ...NEW_NAME, value: `${guest}-restored` }, ...copyFields(guest)]
      : []),
  ],
  words({ how, speed, name, storage, connect }) {
    const words = ["backup", "restore", guest, `--at=${copy.name}`];
    if (how === "live")
      words.push("--live", ...options({ bandwidth: speed && `${speed}M` }));
    if (how === "new")
      words.push(`--as=${name}`, ...options({ storage }), ...flags({ connect }));
    return words;
  },
  next: ({ how, name }) => how === "new" && onward(`Open ${name}`, "guests", name),
});

/** @param {string} guest */
export const confirmRestore = (guest) =>
  plain("Accept", `Accept the restore of ${guest}`, "backup", "confirm", guest);
/** @param {string} guest */
export const revertRestore = (guest) =>
  plain("Undo", `Undo the restore of ${guest}`, "backup", "revert", guest);

/** @param {string} action @param {BackupPlace} place @param {...string} more */
export const fileWords = (action, { guest, at, filesystem, path }, ...more) => [
  "backup",
  action,
  ...options({ at, filesystem }),
  ...more,
  "--",
  guest,
  ...(path ? [path] : []),
];

/** @param {BackupPlace} place @param {string} node @returns {Operation} */
export const extract = (place, node) => ({
  verb: `Copy to ${node}`,
  title: `Copy to ${node}: ${place.path}`,
  asksNothing: true,
  fields: [
    {
      name: "to",
      label: "New folder",
      value: `/root/${place.guest}-${place.at}`,
      pattern: "/.+",
      required: true,
      wide: true,
    },
  ],
  unplanned: `The backup is verified, and ${place.path} is copied into the new folder on ${node}. The guest is not affected.`,
  words: ({ to }) => fileWords("extract", place, `--to=${to}`),
});

/** @param {string} guest @param {GuestSnapshot} snapshot @returns {Operation} */
export const revertSnapshot = (guest, { name, has_memory, problem }) => ({
  verb: "Revert",
  title: `Revert ${guest} to ${name}`,
  why: problem,
  fields: has_memory
    ? [
        {
          name: "boot",
          label: "Afterwards",
          kind: "radio",
          choices: [
            ["", "Resume the saved memory"],
            ["yes", "Boot from the snapshot's disks"],
          ],
        },
      ]
    : undefined,
  words: ({ boot }) => [
    "snapshot",
    "revert",
    guest,
    name,
    ...flags({ "no-memory": boot }),
  ],
});

/** @param {string} guest @param {GuestSnapshot} snapshot @returns {Operation} */
export const deleteSnapshot = (guest, { name, problem }) => ({
  ...plain("Delete", `Delete the snapshot ${name}`, "snapshot", "delete", guest, name),
  why: problem,
  asksNothing: true,
});
