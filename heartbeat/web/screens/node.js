// One node: its load, software, guests, health and fencing.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import { loadNow, nodeGraphs } from "../graphs.js";
import { list } from "../list.js";
import { menu } from "../menu.js";
import { drill, maintain, sleep, wake } from "../operations/cluster.js";
import { sparingQuery } from "../sparing.js";
import { duration, size } from "../text.js";
import {
  ago,
  answered,
  badge,
  card,
  details,
  empty,
  link,
  message,
  meter,
  note,
} from "../widgets.js";
import { loadOf, usageView } from "./node_load.js";

/** @param {Cluster} cluster @param {string} name */
export function nodeScreen(cluster, name) {
  const node = cluster.nodes.find((node) => node.name === name);
  if (!node)
    return empty(`The cluster has no node ${name}.`, link("All nodes", "nodes"));
  const loss = cluster.losses?.[name];
  return [
    card(
      [name, " ", badge(node.state)],
      nodeActions(cluster, node, "primary"),
      h("div.spaces", null, usageView(node)),
      factsView(cluster, node),
      loss &&
        message(
          loss.holds ? "busy" : "bad",
          loss.sentence,
          loss.notes.map((text) => h("p", null, text)),
        ),
    ),
    nodeGraphs(name),
    card("Guests", null, guestsView(guestsOf(cluster, name))),
    safetyView(cluster, node),
  ];
}

/** @param {Cluster} cluster @param {ClusterNode} node */
export function nodeActions(cluster, node, look = "") {
  const isAsleep = node.state === "asleep" || node.state === "waking";
  return [
    offer(isAsleep ? wake(node) : maintain([node], cluster), { class: look }),
    menu(`Actions of ${node.name}`, () => [
      sleep(node, cluster),
      !isAsleep && wake(node),
      "-",
      drill(node, cluster),
    ]),
  ];
}

/** @param {Cluster} cluster @param {string} name */
export const guestsOf = ({ guests }, name) =>
  guests.filter(({ node }) => node === name);

/** @param {ClusterNode} node */
export function uptimeOf(node) {
  const uptime_s = loadOf(node)?.uptime_s;
  return uptime_s == null ? "–" : duration(uptime_s);
}

/** @param {string} name @returns {(key: keyof NodeVersions) => string} */
export function versionsOf(name) {
  const { result } = sparingQuery("nodes");
  /** @type {NodeVersions[]} */
  const nodes = result?.answer?.nodes ?? [];
  const own = nodes.find((node) => node.name === name);
  return (key) => own?.[key] ?? (result ? "unknown" : "…");
}

/** @param {Cluster} cluster @param {ClusterNode} node */
function factsView({ remote_hosts, addresses, dc }, node) {
  const { name } = node;
  const version = versionsOf(name);
  const member = remote_hosts?.[name];
  const connection = member ? `connected through ${member}` : "not connected";
  const vote = name === dc ? "Member, coordinator (DC)" : "Member";
  return [
    details([
      ["Role", member === undefined ? vote : `Remote host, ${connection}`],
      ["Uptime", uptimeOf(node)],
      ["Addresses", addresses[name]?.join(", ")],
      ["Processor", version("processor")],
      ["System", version("system")],
      ["Kernel", version("kernel")],
      ["vmha", version("vmha")],
      ["Pacemaker", version("pacemaker")],
      ["libvirt", version("libvirt")],
      ["QEMU", version("qemu")],
    ]),
    answered(
      sparingQuery("nodes"),
      (/** @type {VersionList} */ { unknown }) =>
        unknown[name] && note(`Its versions are unknown: ${unknown[name]}`),
    ),
  ];
}

/** @param {Guest[]} rows */
function guestsView(rows) {
  const { guests } = loadNow();
  return list({
    id: "guests of a node",
    rows,
    key: ({ name }) => name,
    empty: "The cluster has no guest on this node.",
    columns: [
      {
        label: "Guest",
        value: ({ name }) => name,
        cell: ({ name }) => link(name, "guests", name),
      },
      {
        label: "State",
        value: ({ state }) => state,
        cell: ({ state, activity }) => badge(activity ?? state),
        phone: "bare",
      },
      {
        label: "Processors",
        value: ({ name }) => guests[name]?.cpu_percent,
        cell: ({ name }) =>
          meter({
            label: `Processors of ${name}`,
            value: guests[name]?.cpu_percent,
            max: 100,
            compact: true,
          }),
        descending: true,
      },
      {
        label: "Memory",
        value: ({ name }) => guests[name]?.memory_bytes,
        cell: ({ name }) => {
          const bytes = guests[name]?.memory_bytes;
          return bytes == null ? "unknown" : size(bytes);
        },
        descending: true,
      },
    ],
  });
}

/** @param {Cluster} cluster @param {ClusterNode} node */
function safetyView(cluster, { name, health }) {
  const devices = cluster.fencing
    .filter((device) => device.targets.includes(name))
    .map(({ name, is_well, answer }) => [
      badge(is_well ? "reachable" : "fails"),
      note(`${name}: ${answer}`),
    ]);
  const none = cluster.unfenced.includes(name)
    ? badge("no device", "bad")
    : "no device names this node";
  const proof = cluster.proofs[name];
  return card(
    "Health and fencing",
    null,
    details([
      [
        "Health",
        [
          badge(health.word || "not watched"),
          health.reasons.map((reason) => h("p", null, reason)),
          health.stays && note(`Its guests stay, because ${health.stays}.`),
          health.unknown.length > 0 &&
            note(`Not watched: ${health.unknown.join("; ")}`),
        ],
      ],
      ["Fence devices", devices.length ? devices : none],
      ["Watchdog", cluster.watchdogs?.includes(name) && "configured"],
      [
        "Last proof of fencing",
        [
          proof.at_s ? h("p", null, "Switched off ", ago(proof.at_s)) : null,
          !proof.holds && badge("not proven"),
          note(proof.text),
        ],
      ],
    ]),
  );
}
