// One guest: its screen, backups, snapshots, availability and history.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import * as operations from "../operations.js";
import { query } from "../store.js";
import { duration, moment, size } from "../text.js";
import { commandLine } from "../vmha.js";
import {
  address,
  answered,
  badge,
  card,
  details,
  gaps,
  message,
  note,
  table,
} from "../widgets.js";
import { consoleView } from "./console.js";
import { mirrorOf, sizeOf } from "./guests.js";
import { timeline } from "./history.js";

/** One tab at a time: each is read again after every change of the cluster.
 * @type {Record<string, (guest: Guest, more?: ListedGuest) => View>} */
const TABS = {
  Screen: screenTab,
  Backups: backupsTab,
  Snapshots: snapshotsTab,
  History: historyTab,
};

/** @param {Cluster} cluster @param {string} name */
export function guestScreen(cluster, name) {
  const guest = cluster.guests.find((known) => known.name === name);
  if (!guest) return message("warning", `The cluster has no guest ${name}.`);
  const list = query("list", name);
  /** @type {ListedGuest | undefined} */
  const more = list.result?.answer?.guests[0];
  const { start, stop, powerOff, restart, move, resize } = operations;
  const offered = guest.node ? [move(guest, cluster), restart(name)] : [start(name)];
  if (guest.state !== "stopped") offered.push(stop(name));
  if (guest.node) offered.push(powerOff(name));
  const labels = Object.keys(TABS);
  const open =
    labels.find((label) => label.toLowerCase() === cockpit.location.path[2]) ??
    labels[0];
  const tabs = labels.map((label) =>
    h(
      "a",
      {
        href: address("guests", name, label.toLowerCase()),
        "aria-current": label === open && "page",
      },
      label,
    ),
  );
  return [
    card(
      [name, " ", badge(guest.activity ?? guest.state)],
      [resize(name), ...offered].map((operation) =>
        offer(operation, { key: operation.verb }),
      ),
      h("p.lines", null, more?.description || more?.title),
      details([
        ["Node", guest.node],
        [guest.state === "running" ? "Why there" : "Why", guest.why],
        ["Service", serviceOf(cluster, name)],
        ["Size", more && sizeOf(more)],
        ["Disks", mirrorOf(cluster, name)],
        ["Replica", replicaOf(cluster, name)],
        ["Addresses", more && (more.addresses?.join(", ") ?? "unknown")],
      ]),
      answered(list, () => more?.problem && message("warning", more.problem)),
    ),
    h("nav", { "aria-label": name }, tabs),
    h("div.screen", { key: open }, TABS[open](guest, more)),
  ];
}

/** @param {Cluster} cluster @param {string} name */
function serviceOf({ services }, name) {
  const service = services?.find(({ guest }) => guest === name);
  if (!service) return null;
  const { answers, state, since_s, why } = service;
  return [
    answers,
    " ",
    badge(state),
    since_s && note(`since ${moment(since_s)}`),
    note(why),
  ];
}

/** @param {Cluster} cluster @param {string} name */
function replicaOf({ replicas }, name) {
  const replica = replicas?.find(({ guest }) => guest === name);
  if (!replica) return null;
  const { place, behind, drilled } = replica.labels;
  return [badge(replica.state), note(`${place}: ${behind}, ${drilled}`)];
}

/** @param {Guest} guest @param {ListedGuest} [more] */
function screenTab(guest, more) {
  if (!guest.node)
    return card("Screen", null, note(`No node can show it now: ${guest.why}.`));
  if (more?.has_screen !== false) return consoleView(guest);
  return card(
    "Screen",
    null,
    note(`${guest.name} has no screen. To open its serial console in a terminal:`),
    h("pre.command", null, commandLine(["console", guest.name])),
  );
}

/** @param {Guest} guest */
function backupsTab({ name }) {
  const { backUp, restore, confirmRestore, revertRestore } = operations;
  /** @param {Backup} copy @returns {[string, ...View[]]} */
  const row = (copy) => [
    copy.name,
    moment(copy.at_s),
    [copy.parent ? "changes" : "full", copy.left_out && `, without ${copy.left_out}`],
    size(copy.size_bytes),
    [
      copy.flaw ? badge(copy.flaw, "bad") : badge("verified"),
      copy.offsite_s > 0 && " off site",
    ],
    offer(restore(name, copy.name)),
  ];
  /** @param {{guests: Record<string, {copies: Backup[], restore: string}>}} answer */
  const show = ({ guests: { [name]: own } }) => [
    own.restore &&
      message(
        "warning",
        own.restore,
        h("div.actions", null, offer(confirmRestore(name)), offer(revertRestore(name))),
      ),
    table(
      ["Time", "Content", "Size", "State", "Actions"],
      own.copies.map(row),
      "There is no backup yet.",
    ),
  ];
  return card(
    "Backups",
    offer(backUp(name), { class: "primary" }),
    answered(query("backup", "list", name), show),
  );
}

/** @param {Guest} guest */
function snapshotsTab({ name: guest }) {
  const { snapshot, revertSnapshot, deleteSnapshot } = operations;
  /** @param {Snapshot} known @returns {[string, ...View[]]} */
  const row = ({ name, made_s, ends_s, missing }) => [
    name,
    [name, missing.length > 0 && note(`without ${missing.join(", ")}`)],
    moment(made_s),
    moment(ends_s),
    [offer(revertSnapshot(guest, name)), offer(deleteSnapshot(guest, name))],
  ];
  /** @param {{guests: Record<string, Snapshot[]>, failures: Record<string, string>}} answer */
  const show = ({ guests, failures }) => [
    gaps("Snapshots may be missing.", failures),
    guests[guest] &&
      table(
        ["Name", "Made", "Expires", "Actions"],
        guests[guest].map(row),
        "There is no snapshot.",
      ),
  ];
  return card(
    "Snapshots",
    offer(snapshot(guest), { class: "primary" }),
    answered(query("snapshot", "list", guest), show),
  );
}

/** @param {Guest} guest */
function historyTab({ name }) {
  /** @param {Availability} answer */
  const show = ({ days, target, is_stale, guests: [account] }) => [
    is_stale &&
      message(
        "warning",
        "Recent outages may be missing: see journalctl -u vmha-ledger.",
      ),
    details([
      [`${target} % in ${days} days`, badge(account.verdict)],
      ["Unplanned", duration(account.unplanned_s)],
      ["Planned", duration(account.planned_s)],
      ["Not watched", duration(account.unknown_s)],
      ["Still allowed", duration(account.left_s)],
      ["Recorded for", duration(account.period_s)],
    ]),
  ];
  return [
    card("Downtime and SLA", null, answered(query("sla", name), show)),
    card("The last 7 days", null, answered(query("history", name), timeline)),
  ];
}
