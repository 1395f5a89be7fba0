// A guest's backup schedule, and its backups.

import { offer } from "../../dialog.js";
import { h } from "../../dom.js";
import { list } from "../../list.js";
import { menu } from "../../menu.js";
import * as operations from "../../operations/backup.js";
import { guestOperations } from "../../operations/guest.js";
import { query } from "../../store.js";
import { counted, moment, size } from "../../text.js";
import {
  address,
  ago,
  answered,
  badge,
  button,
  card,
  details,
  empty,
  message,
  note,
} from "../../widgets.js";
import { filesView } from "./files.js";

/** @param {GuestPage} page */
export function backupsTab({ cluster, guest, reading, shown }) {
  const { name } = guest;
  const copy = cockpit.location.path[3];
  if (copy) return filesView(name, copy, cluster.node);
  if (shown && !shown.backup_settings) return answered(reading, () => setUpView(shown));
  const { backUp } = guestOperations(cluster, guest, shown);
  return [
    answered(
      reading,
      () => shown?.backup_settings && scheduleCard(shown, shown.backup_settings),
    ),
    reading.result &&
      card(
        "Backups",
        [
          offer(backUp, { class: "primary" }),
          shown && menu("Actions of the backups", operations.backupMenu(shown)),
        ],
        shown?.backup === "late" &&
          message("warning", "The newest verified backup is too old."),
        answered(query("backup", "list", name), ({ guests }) =>
          copiesView(name, guests[name]),
        ),
      ),
  ];
}

/** @param {ShownGuest} guest */
function setUpView(guest) {
  const setUp = operations.editSchedule(guest);
  const why = guest.lockstep && guest.obstacles["backup create"];
  return card(
    "Backups",
    null,
    empty(
      `${guest.name} is not backed up.`,
      h(
        "p",
        null,
        why || "Backups are made while it runs, and each is read back and verified.",
      ),
      offer({ ...setUp, why }, { class: "primary" }),
    ),
  );
}

/** @param {ShownGuest} guest @param {BackupSettings} settings */
function scheduleCard(guest, settings) {
  const { interval_h, at, folder, offsite_file } = settings;
  const isOwn = !guest.entry || Boolean(guest.entry.backup);
  const inDays = interval_h % 24 === 0;
  const interval = inDays
    ? counted(interval_h / 24, "day")
    : counted(interval_h, "hour");
  const kept = operations.KEEP_RULES.filter(([rule]) => settings[`keep_${rule}`]).map(
    ([rule, label]) => `${settings[`keep_${rule}`]}\u00a0${label.toLowerCase()}`,
  );
  return card(
    "Schedule",
    [
      offer(operations.editSchedule(guest)),
      isOwn && menu("Actions of the schedule", [operations.dropSchedule(guest.name)]),
    ],
    details([
      [
        "When",
        [
          `Every ${interval.replace(/^1 /, "")}`,
          at && ` ${inDays ? "at" : "from"} ${at}`,
        ],
      ],
      ["Keeps", kept.join(", ")],
      ["Folder", folder],
      ["Off site", offsite_file ? "Set up" : "No"],
      ["From its class", !isOwn && guest.policy.guest_class],
    ]),
  );
}

/** @param {string} guest @param {{copies: Backup[], restore: string}} catalog */
function copiesView(guest, { copies, restore }) {
  /** @param {Backup} copy */
  const actions = (copy) => [
    !copy.flaw &&
      button("Files", () =>
        location.assign(address("guests", guest, "backups", copy.name)),
      ),
    offer(operations.restore(guest, copy)),
  ];
  return [
    restore &&
      message(
        "warning",
        restore,
        h(
          "div.actions",
          null,
          offer(operations.confirmRestore(guest)),
          offer(operations.revertRestore(guest)),
        ),
      ),
    list({
      id: `backups of ${guest}`,
      rows: copies,
      key: ({ name }) => name,
      descending: true,
      empty: "There is no backup yet.",
      columns: [
        {
          label: "Time",
          value: ({ name }) => name,
          cell: ({ at_s }) => [ago(at_s), note(moment(at_s))],
        },
        {
          label: "Size",
          phone: "bare",
          value: ({ size_bytes }) => size_bytes,
          cell: ({ size_bytes, parent, left_out }) => [
            size(size_bytes),
            h(
              "span.note",
              null,
              parent ? " of changes" : " in full",
              left_out && `, without ${left_out}`,
            ),
          ],
        },
        {
          label: "State",
          phone: "bare",
          cell: ({ flaw, offsite_s }) => [
            flaw ? [badge("unusable", "bad"), note(flaw)] : badge("verified"),
            offsite_s > 0 && note("also off site"),
          ],
        },
        { label: "Kept as", phone: "hidden", cell: ({ kept }) => kept || "expired" },
        { label: "Actions", cell: actions },
      ],
    }),
  ];
}
