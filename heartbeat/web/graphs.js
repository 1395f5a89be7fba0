// The load of guests and nodes, from `vmha load`: figures for lists, and a card of graphs.

import { h } from "./dom.js";
import { plot } from "./plot.js";
import { polled, redraw, store } from "./store.js";
import { duration, size } from "./text.js";
import { answered, button, card, gaps, note } from "./widgets.js";

const PERIODS = { hour: "Hour", day: "Day", month: "Month" };
const FIRST_REST_S = 60;
const NOTHING = Object.freeze(Object.create(null));

/** @param {number} bytes */
const perSecond = (bytes) => `${size(Math.round(bytes))}/s`;

/** The next amount whose quarters are round. @param {number} bytes */
function roundBytes(bytes) {
  const power = 2 ** Math.ceil(Math.log2(Math.max(bytes, 4096)));
  const isRound = power > 4096 && Math.log2(power) % 10 > 3;
  return isRound && bytes <= 0.75 * power ? 0.75 * power : power;
}

/** @type {Graph[]} */
const GRAPHS = [
  {
    title: "Processor",
    lines: [["cpu_percent", "Busy"]],
    top: (highest) => 20 * Math.max(1, Math.ceil(highest / 20)),
    text: (percent) => `${Number(percent.toFixed(percent < 10 ? 1 : 0))} %`,
  },
  {
    title: "Memory",
    lines: [["memory_bytes", "Used"]],
    limit: "memory_total_bytes",
    top: roundBytes,
    text: size,
  },
  {
    title: "Disk",
    lines: [
      ["read_bytes_s", "Read"],
      ["written_bytes_s", "Written"],
    ],
    top: roundBytes,
    text: perSecond,
    uncounted: "The node cannot count this on some storage, such as Ceph.",
  },
  {
    title: "Network",
    lines: [
      ["received_bytes_s", "Received"],
      ["sent_bytes_s", "Sent"],
    ],
    top: roundBytes,
    text: perSecond,
    uncounted: "The node cannot count this for some cards, such as assigned ones.",
  },
];

let period = "hour";
/** Each answer says how long to rest, by what it has cost. @type {Map<string, number>} */
const rests_s = new Map();

/** @param {...string} words */
function load(...words) {
  const kind = words[0] ?? "";
  const query = polled(rests_s.get(kind) ?? FIRST_REST_S, "load", ...words);
  rests_s.set(kind, query.result?.answer?.again_s ?? FIRST_REST_S);
  return query;
}

/** A name without an entry does not run, or is unknown. @returns {LoadNow} */
export function loadNow() {
  const { result } = load();
  const { guests = NOTHING, nodes = NOTHING, unknown = NOTHING } = result?.answer ?? {};
  const node = store.cluster?.node ?? "This node";
  const failure = result && !result.answer && { [node]: result.text };
  return { guests, nodes, unknown: failure || unknown, isRead: Boolean(result) };
}

/** @param {string} name */
export const guestGraphs = (name) =>
  graphsCard(
    ["--", name],
    "Memory is what the guest holds on its node, with its caches.",
  );

/** @param {string} name */
export const nodeGraphs = (name) =>
  graphsCard(
    [`--node=${name}`],
    "Disk and network are the node's own devices; NFS counts as network.",
  );

/** @param {string[]} subject @param {string} remark */
function graphsCard(subject, remark) {
  const choices = Object.entries(PERIODS).map(([own, label]) => {
    const choose = () => {
      period = own;
      redraw();
    };
    return button(label, choose, { "aria-pressed": String(own === period) });
  });
  const query = load(`--period=${period}`, ...subject);
  return card(
    "Load",
    h("div.graph-periods", { role: "group", "aria-label": "Period" }, choices),
    h(
      "div.graph-body",
      { class: !query.result && !store.failure && "graph-awaited" },
      answered(query, (past) => pastView(past, remark)),
    ),
  );
}

/** @param {LoadPast} past @param {string} remark */
function pastView(past, remark) {
  const missing = gaps("Data from these nodes is missing.", past.unknown);
  const step = past.step_s === 60 ? "a minute" : duration(past.step_s);
  if (!past.nodes.some(Boolean)) {
    const text = `No load is known for the last ${past.period}. While ${past.name} runs, a new point takes ${step}.`;
    return [missing, note(text)];
  }
  return [
    missing,
    h(
      "div.graphs",
      null,
      GRAPHS.map((graph) => plot(graph, past)),
    ),
    note(
      `Each point is the average of ${step}. `,
      past.nodes.includes(null) && "Hatched times have no data. ",
      past.moves.length > 0 && "A vertical line marks a change of the node. ",
      remark,
    ),
  ];
}
