// One guest: its name, state and operations, above one of the tabs in guest/.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import { guestGraphs } from "../graphs.js";
import { menu } from "../menu.js";
import {
  guestMenu,
  guestOperations,
  isTemplate,
  obstaclesOf,
} from "../operations/guest.js";
import { query } from "../store.js";
import { badge, empty, link, tabs } from "../widgets.js";
import { backupsTab } from "./guest/backups.js";
import { hardwareTab } from "./guest/hardware.js";
import { historyTab } from "./guest/history.js";
import { snapshotsTab } from "./guest/snapshots.js";
import { summaryTab } from "./guest/summary.js";

/** One tab at a time: each is read again after every change of the cluster.
 * @type {Record<string, (page: GuestPage) => View>} */
const TABS = {
  Screen: summaryTab,
  Hardware: hardwareTab,
  Load: ({ guest }) => guestGraphs(guest.name),
  Backups: backupsTab,
  Snapshots: snapshotsTab,
  History: historyTab,
};

/** @param {Cluster} cluster @param {string} name */
export function guestScreen(cluster, name) {
  const guest = cluster.guests.find((known) => known.name === name);
  if (!guest)
    return h(
      "section.card",
      null,
      empty(`The cluster has no guest ${name}.`, link("All guests", "guests")),
    );
  const reading = query("show", name);
  const answer = reading.result?.answer ?? undefined;
  const shown = answer && { ...answer, obstacles: obstaclesOf(guest, answer) };
  const page = { cluster, guest, reading, shown };
  const labels = Object.keys(TABS);
  const open =
    labels.find((label) => label.toLowerCase() === cockpit.location.path[2]) ??
    labels[0];
  return [
    h(
      "div.guest-head",
      null,
      headView(page),
      tabs(
        name,
        labels.map((label) => [label, "guests", name, label.toLowerCase()]),
        open,
      ),
    ),
    h("div.screen", { key: open }, TABS[open](page)),
  ];
}

/** @param {GuestPage} page */
function headView({ cluster, guest, shown }) {
  const { name, node, state, activity } = guest;
  const { start, stop, powerOff, move, clone } = guestOperations(cluster, guest, shown);
  const running = activity === "stopping" ? [powerOff] : [move, stop];
  const usual = node ? running : [isTemplate(shown) ? clone : start];
  return h(
    "div.head",
    null,
    h(
      "div.actions",
      null,
      h("h2", null, name),
      badge(activity ?? state),
      isTemplate(shown) && badge("template", "plain"),
      node && h("span.note", null, "on ", link(node, "nodes", node)),
    ),
    h(
      "div.actions",
      null,
      usual.map((operation) =>
        offer(operation, { key: operation.verb, class: !node && "primary" }),
      ),
      menu(`Actions of ${name}`, () => guestMenu(cluster, guest, shown), "More"),
    ),
  );
}
