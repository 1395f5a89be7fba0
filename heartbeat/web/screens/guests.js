// The list of guests. State and node are there at once; `list` and `load` add the rest.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import { loadNow } from "../graphs.js";
import { filterList, list } from "../list.js";
import { menu } from "../menu.js";
import { create, importGuest } from "../operations/create.js";
import { guestMenu, isTemplate } from "../operations/guest.js";
import { severalOperations } from "../operations/several.js";
import { oldestShown, query } from "../store.js";
import { counted, duration, mib } from "../text.js";
import {
  ago,
  answered,
  badge,
  button,
  card,
  gaps,
  link,
  meter,
  note,
  toneOf,
} from "../widgets.js";

const ID = "guests";
const BUSY_PERCENT = 90;
const UNKNOWN = h("span.note", null, "unknown");

/** @param {Cluster} cluster */
export function guestsScreen(cluster) {
  const listing = query("list");
  /** @type {ListedGuest[]} */
  const listed = listing.result?.answer?.guests ?? [];
  const byName = new Map(listed.map((guest) => [guest.name, guest]));
  const loads = loadNow();
  /** @type {GuestRow[]} */
  const rows = cluster.guests.map((guest) => ({
    guest,
    listed: byName.get(guest.name),
    load: guest.node ? loads.guests[guest.name] : undefined,
  }));
  const running = rows.filter((row) => stateOf(row) === "running").length;
  const table = list({
    id: ID,
    rows,
    key: ({ guest }) => guest.name,
    columns: columns(cluster, loads.isRead),
    search: ({ listed }) =>
      [listed?.title, listed?.description, listed?.addresses, listed?.tags].join(" "),
    filters: [
      { label: "State", all: "All states", of: stateOf },
      { label: "Node", all: "All nodes", of: ({ guest }) => guest.node },
      { label: "Tag", all: "All tags", of: ({ listed }) => listed?.tags },
    ],
    // Until the list is read, a template cannot be told from a stopped guest.
    selected: (chosen) => listing.result && selectionActions(cluster, chosen),
    empty: "The cluster has no guests yet. Create one, or import one from elsewhere.",
  });
  return card(
    [
      counted(rows.length, "guest"),
      " ",
      rows.length > 0 && h("span.guests-running.note", null, `${running} running`),
    ],
    [offer(importGuest), offer(create, { class: "primary" })],
    listing.result && answered(listing, () => null),
    h("div.guests-list", { class: oldestShown() !== null && "guests-old" }, table),
    !listing.result && answered(listing, () => null),
    gaps("The load of some guests is unknown.", loads.unknown),
  );
}

/** @param {Cluster} cluster @param {boolean} isLoadRead @returns {Column<GuestRow>[]} */
const columns = (cluster, isLoadRead) => [
  { label: "Guest", value: ({ guest }) => guest.name, cell: nameCell },
  {
    label: "State",
    value: stateOf,
    cell: (row) => stateCell(cluster, row),
    phone: "bare",
  },
  { label: "Node", value: ({ guest }) => guest.node, phone: "bare" },
  {
    label: "Processors",
    value: ({ load }) => load?.cpu_percent,
    cell: (row) => processorCell(row, isLoadRead),
    descending: true,
    phone: "bare",
  },
  {
    label: "Memory",
    value: ({ listed }) => listed?.memory_mib,
    cell: ({ listed }) =>
      listed && (listed.memory_mib ? mib(listed.memory_mib) : UNKNOWN),
    descending: true,
    phone: "bare",
  },
  {
    label: "Uptime",
    value: ({ load }) => load?.uptime_s,
    cell: ({ load }) => load && uptimeCell(load),
    minor: true,
  },
  {
    label: "Address",
    value: ({ listed }) => listed?.addresses?.[0],
    cell: ({ guest, listed }) =>
      guest.node && listed && (listed.addresses?.[0] ?? UNKNOWN),
    minor: true,
  },
  {
    label: "Backup",
    value: ({ listed }) => (listed?.backup === "none" ? 0 : listed?.backup_at_s),
    cell: ({ listed }) => listed && backupCell(listed),
  },
  { label: "Actions", cell: (row) => rowMenu(cluster, row), phone: "bare" },
];

/** @param {GuestRow} row */
function stateOf({ guest, listed }) {
  const state = guest.activity ?? guest.state;
  return state === "stopped" && isTemplate(listed) ? "template" : state;
}

/** @param {GuestRow} row */
function nameCell(row) {
  const { guest, listed } = row;
  const tags = (listed?.tags ?? [])
    .filter((tag) => tag !== stateOf(row))
    .map((tag) =>
      button(tag, () => filterList(ID, "Tag", tag), {
        class: "tag",
        "aria-label": `Only the tag ${tag}`,
      }),
    );
  const about = listed?.title || listed?.description?.split("\n")[0];
  return [link(guest.name, "guests", guest.name), tags, about && note(about)];
}

/** @param {Cluster} cluster @param {GuestRow} row */
function stateCell({ services, mirrors }, row) {
  const { name, node } = row.guest;
  const service = services?.find(({ guest }) => guest === name)?.state;
  const mirror = mirrors?.find(({ guest }) => guest === name);
  return h(
    "div.guests-states",
    null,
    badge(stateOf(row)),
    node && service && badge(`service ${service}`, toneOf(service)),
    mirror && !mirror.protected && badge("not protected"),
    Boolean(row.listed?.unplugged?.length) && badge("unplugged"),
  );
}

/** @param {GuestRow} row @param {boolean} isLoadRead */
function processorCell({ guest, listed, load }, isLoadRead) {
  const count = load?.cpus ?? listed?.cpu;
  const percent = load?.cpu_percent;
  if (!guest.node || !isLoadRead)
    return count && h("span.note", null, counted(count, "CPU"));
  if (percent == null) return UNKNOWN;
  return meter({
    label: `Processor load of ${guest.name}`,
    value: percent,
    max: 100,
    text: `${Math.round(percent)} %${count ? ` of ${count}` : ""}`,
    tone: percent >= BUSY_PERCENT && "warning",
    compact: true,
  });
}

/** @param {Load} load */
function uptimeCell({ uptime_s }) {
  if (uptime_s === null) return UNKNOWN;
  return h("span", { title: "Since its start or its last move" }, duration(uptime_s));
}

/** @param {ListedGuest} guest */
function backupCell({ backup, backup_at_s }) {
  if (backup === "off") return h("span.note", null, "off");
  return [backup_at_s && ago(backup_at_s), " ", backup !== "ok" && badge(backup)];
}

/** @param {Cluster} cluster @param {GuestRow} row */
function rowMenu(cluster, { guest, listed }) {
  return menu(`Actions of ${guest.name}`, () => guestMenu(cluster, guest, listed));
}

/** @param {Cluster} cluster @param {GuestRow[]} rows */
function selectionActions(cluster, rows) {
  const { start, stop, backUp, move, restart, powerOff } = severalOperations(
    cluster,
    rows,
  );
  return [
    offer(start),
    offer(stop),
    offer(backUp),
    menu("More for the selection", [move, restart, powerOff], "More"),
  ];
}
