// A guest's snapshots.

import { offer } from "../../dialog.js";
import { list } from "../../list.js";
import { deleteSnapshot, revertSnapshot } from "../../operations/backup.js";
import { guestOperations } from "../../operations/guest.js";
import { query, store } from "../../store.js";
import { duration } from "../../text.js";
import { ago, answered, card, gaps, note } from "../../widgets.js";

/** @param {GuestPage} page */
export function snapshotsTab({ cluster, guest, shown }) {
  const { name } = guest;
  const { snapshot } = guestOperations(cluster, guest, shown);
  return card(
    "Snapshots",
    offer(snapshot, { class: "primary" }),
    note(
      snapshot.why ||
        "A snapshot is the way back from a failed update. It expires, and does not replace a backup.",
    ),
    answered(query("snapshot", "list", name), ({ guests, failures }) => [
      gaps("Snapshots may be missing.", failures),
      guests[name] && listView(name, guests[name], snapshot.why),
    ]),
  );
}

/** @param {string} guest @param {GuestSnapshot[]} rows @param {string | Absent} why none can be used now */
const listView = (guest, rows, why) =>
  list({
    id: `snapshots of ${guest}`,
    rows,
    key: ({ name }) => name,
    sort: "Made",
    descending: true,
    empty: "There is no snapshot.",
    columns: [
      {
        label: "Name",
        value: ({ name }) => name,
        cell: ({ name, problem }) => [name, note(problem)],
      },
      {
        label: "Contents",
        phone: "bare",
        cell: ({ has_memory, is_copy, missing }) => [
          has_memory ? "Disks and memory" : "Disks",
          is_copy && note("a full copy"),
          missing.length > 0 && note(`without ${missing.join(", ")}`),
        ],
      },
      {
        label: "Made",
        value: ({ made_s }) => made_s,
        cell: ({ made_s }) => ago(made_s),
      },
      {
        label: "Expires",
        value: ({ ends_s }) => ends_s,
        cell: ({ ends_s, problem }) =>
          !problem &&
          (ends_s > store.heard_s ? `in ${duration(ends_s - store.heard_s)}` : "now"),
      },
      {
        label: "Actions",
        cell: (row) =>
          [revertSnapshot(guest, row), deleteSnapshot(guest, row)].map((operation) =>
            offer({ ...operation, why: why || operation.why }),
          ),
      },
    ],
  });
