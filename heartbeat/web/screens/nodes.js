// The list of nodes, a maintenance that is under way, and the drills.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import { loadNow } from "../graphs.js";
import { list } from "../list.js";
import {
  balance,
  maintain,
  resumeMaintenance,
  undoMaintenance,
} from "../operations/cluster.js";
import { query } from "../store.js";
import { moment } from "../text.js";
import { answered, badge, card, gaps, link, message, note, table } from "../widgets.js";
import { guestsOf, nodeActions, nodeScreen, uptimeOf, versionsOf } from "./node.js";
import { loadOf, memoryMeter, processorMeter } from "./node_load.js";

/** @type {Record<string, string>} */
const PHASES = {
  waiting: "waits for its turn",
  emptying: "its guests move away",
  empty: "is empty",
  working: "is being worked on",
  checking: "is back, and being checked",
  returning: "its guests come back",
};
const MOST_NAMES = 6;

/** @param {Cluster} cluster @param {string} name of the one node to show */
export function nodesScreen(cluster, name) {
  const maintenance =
    cluster.maintenance.length > 0 && maintenanceView(cluster.maintenance);
  if (name) return [maintenance, nodeScreen(cluster, name)];
  const drills = answered(query("drill", "--list"), (/** @type {Drill[]} */ records) =>
    table(
      ["Time", "Fault", "Of", "Result"],
      records.map(drillRow),
      "No drill was run from this node yet.",
    ),
  );
  return [
    maintenance,
    card(
      "Nodes",
      offer(balance(cluster)),
      listView(cluster),
      gaps("The load of some nodes is unknown.", loadNow().unknown),
    ),
    card(`Drills from ${cluster.node}`, null, drills),
  ];
}

/** @param {Cluster} cluster */
const listView = (cluster) =>
  list({
    id: "nodes",
    rows: cluster.nodes,
    key: ({ name }) => name,
    empty: "The cluster has no nodes.",
    columns: [
      {
        label: "Node",
        value: ({ name }) => name,
        cell: ({ name }) => link(name, "nodes", name),
      },
      {
        label: "State",
        value: ({ state }) => state,
        cell: (node) => stateView(cluster, node),
        phone: "bare",
      },
      {
        label: "Processors",
        value: (node) => loadOf(node)?.cpu_percent,
        cell: (node) => processorMeter(node, true),
        descending: true,
      },
      {
        label: "Memory",
        value: (node) => loadOf(node)?.memory_bytes,
        cell: (node) => memoryMeter(node, true),
        descending: true,
      },
      {
        label: "Guests",
        value: ({ guests }) => guests,
        cell: ({ name }) => namesView(cluster, name),
        descending: true,
      },
      { label: "vmha", value: ({ name }) => versionsOf(name)("vmha") },
      { label: "Uptime", value: (node) => loadOf(node)?.uptime_s, cell: uptimeOf },
      { label: "Actions", cell: (node) => nodeActions(cluster, node) },
    ],
    selected: (nodes) => offer(maintain(nodes, cluster)),
  });

/** @param {Cluster} cluster @param {ClusterNode} node */
function stateView(
  { fencing, unfenced, proofs, remote_hosts },
  { name, state, health },
) {
  const fails = fencing.some(
    ({ targets, is_well }) => targets.includes(name) && !is_well,
  );
  return h(
    "div.remarked",
    null,
    badge(state),
    health.word && health.word !== "good" && badge(`health: ${health.word}`),
    fails && badge("fence device fails", "bad"),
    unfenced.includes(name)
      ? badge("no fence device", "bad")
      : !proofs[name].holds && note("fencing not proven"),
    remote_hosts?.[name] !== undefined && note("remote host"),
  );
}

/** @param {Cluster} cluster @param {string} node */
function namesView(cluster, node) {
  const guests = guestsOf(cluster, node);
  const rest = guests.length - MOST_NAMES;
  if (!guests.length) return h("span.residents", null, "none");
  return h(
    "span.residents",
    null,
    guests
      .slice(0, MOST_NAMES)
      .map(({ name }, at) => [at > 0 && ", ", link(name, "guests", name)]),
    rest > 0 && ` and ${rest} more`,
  );
}

/** @param {Maintenance[]} records */
function maintenanceView(records) {
  return card(
    "Maintenance",
    [offer(resumeMaintenance, { class: "primary" }), offer(undoMaintenance)],
    records.map(
      ({ node, problem }) =>
        problem && message("bad", `It has stopped at ${node}: ${problem}`),
    ),
    table(
      ["Node", "Phase", "Work"],
      records.map(({ node, phase, command }) => [
        node,
        node,
        PHASES[phase] ?? phase,
        command ? h("code", null, command) : "by hand",
      ]),
      "",
    ),
  );
}

/** @param {Drill} record @returns {[string, ...View[]]} */
function drillRow({ began_s, fault, subject, result, differences }) {
  const texts = differences.map(({ subject, text }) => note(`${subject} ${text}`));
  return [
    String(began_s),
    moment(began_s),
    fault,
    subject,
    h("div", null, badge(result), texts),
  ];
}
