// What a node really uses, beside what its guests are allotted.

import { h } from "../dom.js";
import { loadNow } from "../graphs.js";
import { store } from "../store.js";
import { mib, size } from "../text.js";
import { meter } from "../widgets.js";

const OFF = ["offline", "asleep", "waking"];

/** A lost node's last measurement is not its load. @param {ClusterNode} node */
export function loadOf({ name, state }) {
  if (store.failure || state === "unclean" || OFF.includes(state)) return undefined;
  return loadNow().nodes[name];
}

/** @param {ClusterNode} node */
function unmeasured({ state }) {
  if (OFF.includes(state)) return "–";
  return store.failure || loadNow().isRead ? "unknown" : "…";
}

/** @param {ClusterNode} node */
export function processorMeter(node, compact = false) {
  const { cpu_percent: value, cpus } = loadOf(node) ?? {};
  const text =
    value == null
      ? unmeasured(node)
      : `${Math.round(value)} %${cpus ? ` of ${cpus}` : ""}`;
  return meter({ label: "Processors in use", value, max: 100, text, compact });
}

/** @param {ClusterNode} node */
export function memoryMeter(node, compact = false) {
  const { memory_bytes: value, memory_total_bytes: max } = loadOf(node) ?? {};
  const text =
    value != null && max ? `${size(value)} of ${size(max)}` : unmeasured(node);
  return meter({ label: "Memory in use", value, max, text, compact });
}

/** @param {ClusterNode} node @param more what arriving guests would add */
export const usageView = (node, more = { cpu: 0, memory_mib: 0 }) => [
  h(
    "div",
    null,
    processorMeter(node),
    allotment(node.cpu_used, more.cpu, node.cpu, String),
  ),
  h(
    "div",
    null,
    memoryMeter(node),
    allotment(node.memory_used_mib, more.memory_mib, node.memory_mib, mib),
  ),
];

/** @param {number} used @param {number} more @param {number | null} capacity
 * @param {(amount: number) => string} format */
function allotment(used, more, capacity, format) {
  const added = more > 0 ? ` + ${format(more)}` : "";
  const limit = capacity === null ? "" : ` of ${format(capacity)}`;
  const text =
    capacity === null && !used ? "not counted" : format(used) + added + limit;
  /** @param {number} amount */
  const width = (amount) => ({
    style: { width: `${capacity ? (100 * Math.max(amount, 0)) / capacity : 0}%` },
  });
  return h(
    "div.allotment.note",
    null,
    capacity !== null &&
      h("div.track", null, h("span.used", width(used)), h("span.more", width(more))),
    h("div.head", null, h("span", null, "allotted"), h("span", null, text)),
  );
}
