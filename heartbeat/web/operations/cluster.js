// The operations on nodes and on the whole cluster.

import { options } from "../vmha.js";

/** @param {Cluster} cluster */
const whyShutDown = ({ shutdown }) => shutdown && "The cluster is shut down.";

/** @param {ClusterNode} node */
const whyAbsent = ({ name, state }) =>
  !["online", "standby", "maintenance"].includes(state) && `${name} is ${state}.`;

/** @param {Cluster} cluster */
const whyBusy = (cluster) =>
  whyShutDown(cluster) ||
  (cluster.maintenance.length > 0 && "A maintenance has not ended.");

/** @param {ClusterNode[]} nodes @param {Cluster} cluster @returns {Operation} */
export const maintain = (nodes, cluster) => ({
  verb: "Maintain",
  title: `Maintain ${nodes.length === 1 ? nodes[0].name : `${nodes.length} nodes`}`,
  why: whyBusy(cluster) || nodes.map(whyAbsent).find(Boolean),
  intro:
    "vmha empties one node at a time. Its guests move away live, and keep running.",
  fields: [
    {
      name: "command",
      label: "Command",
      wide: true,
      suggestions: ["reboot"],
      hint: "It runs as root on the empty node, and may reboot it. Without one, the node stays empty until you resume.",
    },
    {
      name: "back",
      kind: "checkbox",
      label: "Move the guests back afterwards",
      value: "yes",
    },
  ],
  words: ({ command, back }) => [
    "maintain",
    ...nodes.map(({ name }) => name),
    ...(back ? [] : ["--no-return"]),
    ...(command.trim() ? ["--", command] : []),
  ],
});

/** @type {Operation} */
export const resumeMaintenance = {
  verb: "Resume",
  title: "Resume the maintenance",
  words: () => ["maintain", "--resume"],
  unplanned:
    "The maintenance continues as it was agreed. Work by hand counts as finished.",
};

/** @type {Operation} */
export const undoMaintenance = {
  verb: "Undo",
  title: "Undo the maintenance",
  words: () => ["maintain", "--undo"],
  unplanned: "The node that is being worked on comes back, and no other one is begun.",
};

const FAULTS = Object.entries({
  cut: "Its cluster network is cut",
  power: "Its fence device switches it off",
  freeze: "Its cluster software hangs",
  controller: "Its controller is silent, then it is cut off",
  storage: "Its storage hangs",
  libvirtd: "libvirt's daemon is killed",
  "libvirtd-hang": "libvirt's daemon hangs",
});

/** @param {ClusterNode} node @param {Cluster} cluster @returns {Operation} */
export const drill = (node, cluster) => ({
  verb: "Drill",
  title: `Drill ${node.name}`,
  consent: "Cause the failure",
  isDanger: true,
  why: whyBusy(cluster) || whyAbsent(node),
  intro:
    "A drill is a real failure: the node's guests may go down. vmha compares what happens with its forecast.",
  fields: [{ name: "fault", kind: "radio", label: "Fault", choices: FAULTS }],
  // During a wait, guests that the plan has not named could come to the node.
  words: ({ fault }) => ["drill", fault, node.name, "--no-queue"],
});

/** @param {ClusterNode} node @param {Cluster} cluster @returns {Operation} */
export const sleep = (node, cluster) => ({
  verb: "Put to sleep",
  title: `Put to sleep: ${node.name}`,
  why: whyBusy(cluster) || whyAbsent(node),
  words: () => ["power", "sleep", node.name],
});

/** It also ends a sleep that was interrupted. @param {ClusterNode} node @returns {Operation} */
export const wake = ({ name, state, is_maintained }) => ({
  verb: "Wake",
  title: `Wake ${name}`,
  why: state === "online" && !is_maintained && "It is awake.",
  words: () => ["power", "wake", name],
});

/** @param {Cluster} cluster @returns {Operation} */
export const balance = (cluster) => ({
  verb: "Balance",
  title: "Balance the load",
  why:
    whyBusy(cluster) || (!cluster.guests.some(({ node }) => node) && "No guest runs."),
  intro:
    "The plan shows the live move that helps most now. If you agree, vmha measures again before each move, and continues until none helps.",
  consent: "Balance until no move helps",
  fields: [
    {
      name: "spread",
      kind: "cards",
      label: "Goal",
      choices: [
        [
          "",
          "Relieve crowded nodes",
          "Only where guests wait for processors or memory",
        ],
        ["yes", "Spread the guests evenly", "For example after a node has come back"],
      ],
    },
    {
      name: "measure",
      label: "Measure for",
      value: "60",
      choices: [
        ["10", "10 seconds"],
        ["60", "1 minute"],
        ["300", "5 minutes"],
      ],
    },
  ],
  words: ({ spread, measure }) => [
    "balance",
    ...options({ measure }),
    ...(spread ? ["--spread"] : []),
  ],
});

/** @type {Operation} */
export const undo = {
  verb: "Undo the last change of the configuration",
  title: "Undo the last change of the configuration",
  consent: "Undo",
  isDanger: true,
  isGrave: true,
  words: () => ["undo"],
};

/** @type {Operation} */
export const shutdown = {
  verb: "Shut down the cluster",
  title: "Shut down the cluster",
  isDanger: true,
  intro:
    "All guests stop, the least important first. They stay down until you start the cluster.",
  fields: [
    {
      name: "off",
      kind: "radio",
      label: "Nodes",
      choices: [
        ["", "Leave them on", "You can start the cluster again from this page."],
        [
          "yes",
          "Switch them off",
          "This page ends before the result. Later, switch the storage and one node on, and open the page there.",
        ],
      ],
    },
  ],
  words: ({ off }) => ["shutdown", ...(off ? ["--power-off"] : [])],
};

/** @type {Operation} */
export const startup = {
  verb: "Start the cluster",
  title: "Start the cluster",
  worksWithoutCluster: true,
  intro:
    "vmha switches the other nodes on, and waits for them. Then each guest starts on its former node.",
  fields: [
    {
      name: "force",
      kind: "checkbox",
      label: "Do not wait for missing nodes",
      hint: "Pacemaker fences them, and their guests start elsewhere. It also discards a damaged record of the shutdown.",
    },
  ],
  words: ({ force }) => ["startup", ...(force ? ["--force"] : [])],
};
