// The list of guests. State and node are there at once; `vmha list` adds the rest.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import { create, move, start, stop } from "../operations.js";
import { query, redraw } from "../store.js";
import { counted, mib } from "../text.js";
import {
  ago,
  answered,
  badge,
  button,
  card,
  link,
  note,
  table,
  toneOf,
} from "../widgets.js";

const PAGE = 100;
const COLUMNS = ["Guest", "State", "Node", "Size", "Address", "Backup", "Actions"];
const { compare } = new Intl.Collator("en", { numeric: true });
const shown = { search: "", count: PAGE };

/** @param {Cluster} cluster */
export function guestsScreen(cluster) {
  const list = query("list");
  /** @type {ListedGuest[]} */
  const listed = list.result?.answer?.guests ?? [];
  const byName = new Map(listed.map((guest) => [guest.name, guest]));
  const matching = cluster.guests
    .filter((guest) => matches(guest, byName.get(guest.name)))
    .sort((a, b) => compare(a.name, b.name));
  /** @param {Partial<typeof shown>} change */
  const show = (change) => {
    Object.assign(shown, change);
    redraw();
  };
  const search = h("input", {
    type: "search",
    placeholder: "Search",
    "aria-label": "Search",
    value: shown.search,
    oninput: (/** @type {{target: HTMLInputElement}} */ { target }) =>
      show({ search: target.value }),
  });
  const total = counted(cluster.guests.length, "guest");
  const rows = matching
    .slice(0, shown.count)
    .map((guest) => row(cluster, guest, byName.get(guest.name)));
  return card(
    shown.search ? `${matching.length} of ${total}` : total,
    [search, offer(create, { class: "primary" })],
    table(
      COLUMNS,
      rows,
      shown.search ? "No guest matches." : "The cluster has no guests yet.",
    ),
    matching.length > rows.length &&
      h(
        "div",
        null,
        button(`Show all ${matching.length}`, () => show({ count: Infinity })),
      ),
    answered(list, () => null),
  );
}

/** @param {Guest} guest @param {ListedGuest} [more] */
function matches({ name, state, activity, node }, more) {
  const text = [
    name,
    activity ?? state,
    node,
    more?.title,
    more?.description,
    more?.addresses,
  ]
    .join(" ")
    .toLowerCase();
  return shown.search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

/** @param {Cluster} cluster @param {Guest} guest @param {ListedGuest} [more]
 * @returns {[string, ...View[]]} */
function row(cluster, guest, more) {
  const { name, state, activity, node } = guest;
  return [
    name,
    [
      link(name, "guests", name),
      note(more?.title || more?.description?.split("\n")[0]),
    ],
    [
      badge(activity ?? state),
      node && serviceBadge(cluster, name),
      mirrorOf(cluster, name),
    ],
    node,
    more && sizeOf(more),
    more && (more.addresses ?? ["unknown"])[0],
    more && backupOf(more),
    node ? [offer(move(guest, cluster)), offer(stop(name))] : offer(start(name)),
  ];
}

/** @param {Cluster} cluster @param {string} name */
function serviceBadge({ services }, name) {
  const state = services?.find(({ guest }) => guest === name)?.state;
  return state && [" ", badge(`service ${state}`, toneOf(state))];
}

/** @param {Cluster} cluster @param {string} name */
export function mirrorOf({ mirrors }, name) {
  const mirror = mirrors?.find(({ guest }) => guest === name);
  if (!mirror) return null;
  return [
    !mirror.protected && [" ", badge("not protected")],
    note(`Mirror: ${mirror.label}`),
  ];
}

/** @param {ListedGuest} guest */
export const sizeOf = ({ cpu, memory_mib }) =>
  cpu && memory_mib ? `${cpu} CPU, ${mib(memory_mib)}` : "unknown";

/** @param {ListedGuest} guest */
function backupOf({ backup, backup_at_s }) {
  if (backup === "off") return "off";
  return [backup_at_s && ago(backup_at_s), " ", backup !== "ok" && badge(backup)];
}
