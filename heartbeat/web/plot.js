// One graph of the load. The SVG is stretched to its place, so all text is HTML over it.
// The graphs of a card share one cursor, which the pointer or the arrow keys move.

import { h } from "./dom.js";
import { redraw } from "./store.js";

const HEIGHT = 100;
const QUARTERS = [0, 0.25, 0.5, 0.75, 1];
const LABEL_SHARE = 0.16; // of the width, that a node's name needs
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "short" });
const DATE = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });
/** @type {Record<string, number | undefined>} */
const KEYS = {
  ArrowLeft: -1,
  ArrowDown: -1,
  ArrowRight: 1,
  ArrowUp: 1,
  PageDown: -10,
  PageUp: 10,
  Home: -Infinity,
  End: Infinity,
};

/** A time, so that it stays on its point in a newer answer.
 * @type {{at_s: number, graph: Graph} | null} */
let cursor = null;

/** @param {number} share */
const percent = (share) => `${(100 * share).toFixed(2)}%`;

/** @param {Graph} graph @param {LoadPast} past */
export function plot(graph, past) {
  const count = past.nodes.length;
  const lines = graph.lines.map(([quantity]) => past.series[quantity]);
  if (lines.flat().every((value) => value === null)) {
    return h(
      "div.graph",
      null,
      h("div.graph-head", null, h("h3", null, graph.title)),
      h("p.note.graph-empty", null, "Unknown. ", graph.uncounted),
    );
  }
  const limit = graph.limit ? past.series[graph.limit] : [];
  const top = graph.top(Math.max(...[...lines.flat(), ...limit].map(Number)));
  const pointed = pointedStep(past);
  const step = pointed ?? count - 1;
  const readings = readingsAt(graph, past, step);
  const spoken = readings.map(({ label, text }) => `${label} ${text}`);
  const legend = readings.map(({ label, text, look }) =>
    h("span.graph-key", { class: look }, `${label} `, h("b", null, text)),
  );
  return h(
    "div.graph",
    null,
    h("div.graph-head", null, h("h3", null, graph.title), legend),
    h(
      "div.graph-plot",
      {
        role: "slider",
        tabindex: 0,
        "aria-label": `${graph.title} of ${past.name} over time`,
        "aria-valuemin": 0,
        "aria-valuemax": count - 1,
        "aria-valuenow": step,
        "aria-valuetext": [whenAndWhere(past, step), ...spoken].join(", "),
        ...handlers(graph, past),
      },
      gapViews(lines[0]),
      axes(graph, past, top),
      h(
        "svg",
        {
          viewBox: `0 0 ${count} ${HEIGHT}`,
          preserveAspectRatio: "none",
          "aria-hidden": "true",
        },
        h("path.graph-limit", { d: paths(limit, top).line }),
        lines.map((values, at) => {
          const { area, line } = paths(values, top);
          return h(
            "g",
            { class: `graph-${at}` },
            h("path.graph-area", { d: area }),
            h("path.graph-line", { d: line }),
          );
        }),
      ),
      moveViews(past),
      pointed !== null && cursorView(graph, past, pointed, top),
    ),
  );
}

/** @param {Graph} graph @param {LoadPast} past @param {number} step */
function readingsAt({ lines, limit, text }, { series }, step) {
  /** @param {LoadQuantity} quantity @param {string} label @param {string} look */
  const reading = (quantity, label, look) => {
    const value = series[quantity][step];
    return { label, look, text: value === null ? "no data" : text(value) };
  };
  const readings = lines.map((line, at) => reading(...line, `graph-${at}`));
  if (limit) readings.push(reading(limit, "Total", "graph-total"));
  return readings;
}

/** @param {LoadPast} past @param {number} step */
function whenAndWhere({ name, period, start_s, step_s, nodes }, step) {
  const at_ms = 1000 * (start_s + step * step_s);
  const day = period === "hour" ? "" : `${DATE.format(at_ms)} `;
  const node = nodes[step];
  return day + CLOCK.format(at_ms) + (node && node !== name ? ` on ${node}` : "");
}

/** The ranges of steps that are known, or that are not; each without its end.
 * @param {(number | null)[]} values @param {boolean} isKnown */
function ranges(values, isKnown) {
  /** @type {{start: number, end: number}[]} */
  const found = [];
  for (const [step, value] of values.entries()) {
    if ((value !== null) !== isKnown) continue;
    const last = found[found.length - 1];
    if (last?.end === step) last.end += 1;
    else found.push({ start: step, end: step + 1 });
  }
  return found;
}

/** A line reaches the edges of its steps, so that a single one shows.
 * @param {(number | null)[]} values @param {number} top */
function paths(values, top) {
  let line = "";
  let area = "";
  for (const { start, end } of ranges(values, true)) {
    const ys = values
      .slice(start, end)
      .map((value) => (HEIGHT * (1 - Number(value) / top)).toFixed(1));
    const points = ys.map((y, at) => `L${start + at + 0.5} ${y}`).join("");
    const part = `M${start} ${ys[0]}${points}H${end}`;
    line += part;
    area += `${part}V${HEIGHT}H${start}Z`;
  }
  return { line, area };
}

/** @param {(number | null)[]} values */
function gapViews(values) {
  return ranges(values, false).map(({ start, end }) => {
    const left = percent(start / values.length);
    const width = percent((end - start) / values.length);
    return h("div.graph-gap", { style: { left, width } });
  });
}

/** @param {Graph} graph @param {LoadPast} past @param {number} top */
function axes(graph, past, top) {
  return [
    QUARTERS.map((share) =>
      h(
        "div.graph-level",
        { style: { bottom: percent(share) } },
        h("span", null, share ? graph.text(share * top) : "0"),
      ),
    ),
    ticks(past).map(({ share, text }) =>
      h("span.graph-tick", { style: { left: percent(share) } }, text),
    ),
  ];
}

/** Round times of the browser's zone: quarters of an hour or a day, or Mondays.
 * @param {LoadPast} past */
function ticks({ period, start_s, step_s, nodes }) {
  const found = [];
  const quarter_s = 900; // all zones differ by multiples of it
  const length_s = step_s * nodes.length;
  const first_s = Math.ceil(start_s / quarter_s) * quarter_s;
  for (let at_s = first_s; at_s < start_s + 0.97 * length_s; at_s += quarter_s) {
    const date = new Date(1000 * at_s);
    const minutes = 60 * date.getHours() + date.getMinutes();
    if (period === "day" && minutes % 360) continue;
    if (period === "month" && (minutes || date.getDay() !== 1)) continue;
    const text = (minutes ? CLOCK : DATE).format(date);
    found.push({ share: (at_s - start_s) / length_s, text });
  }
  return found;
}

/** Each stay on a node has its name above it, if there is room. @param {LoadPast} past */
function moveViews({ moves, start_s, step_s, nodes }) {
  if (!moves.length) return null;
  const starts = [
    nodes.findIndex(Boolean),
    ...moves.map(({ at_s }) => (at_s - start_s) / step_s),
  ];
  return starts.map((start, at) => {
    const share = ((starts[at + 1] ?? nodes.length) - start) / nodes.length;
    const style = { left: percent(start / nodes.length), width: percent(share) };
    return h(
      "div.graph-stay",
      { class: at > 0 && "graph-move", style },
      share >= LABEL_SHARE && nodes[start],
    );
  });
}

/** @param {Graph} graph @param {LoadPast} past @param {number} step @param {number} top */
function cursorView(graph, past, step, top) {
  const place = percent((step + 0.5) / past.nodes.length);
  const dots = graph.lines.map(([quantity], at) => {
    const value = past.series[quantity][step];
    if (value === null) return null;
    return h("span.graph-dot", {
      class: `graph-${at}`,
      style: { bottom: percent(value / top) },
    });
  });
  const style = { left: place, transform: `translateX(-${place})` };
  return [
    h("div.graph-cursor", { style: { left: place } }, dots),
    cursor?.graph === graph &&
      h("span.graph-time", { style }, whenAndWhere(past, step)),
  ];
}

/** @param {LoadPast} past */
function pointedStep({ start_s, step_s, nodes }) {
  const step = cursor ? Math.floor((cursor.at_s - start_s) / step_s) : -1;
  return step >= 0 && step < nodes.length ? step : null;
}

function release() {
  cursor = null;
  redraw();
}

/** @param {Graph} graph @param {LoadPast} past */
function handlers(graph, past) {
  const last = past.nodes.length - 1;
  /** @param {number} step */
  const point = (step) => {
    const at_s = past.start_s + past.step_s * Math.max(0, Math.min(last, step));
    if (cursor?.at_s !== at_s || cursor.graph !== graph) redraw();
    cursor = { at_s, graph };
  };
  /** @param {PointerEvent & {currentTarget: Element}} event */
  const follow = ({ clientX, currentTarget }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    point(Math.floor(((clientX - left) / width) * past.nodes.length));
  };
  return {
    mount: () => release,
    onpointerdown: follow,
    onpointermove: follow,
    /** A finger hides the graph, so its cursor stays. @param {PointerEvent} event */
    onpointerleave: (event) => {
      if (event.pointerType !== "touch") release();
    },
    onpointercancel: release,
    onfocus: () => point(pointedStep(past) ?? last),
    /** @param {FocusEvent & {relatedTarget: Element | null}} event */
    onblur: ({ relatedTarget }) => {
      if (!relatedTarget?.matches(".graph-plot")) release();
    },
    /** @param {KeyboardEvent} event */
    onkeydown: (event) => {
      const steps = KEYS[event.key];
      if (event.key === "Escape") release();
      if (!steps || event.altKey || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      point((pointedStep(past) ?? last) + steps);
    },
  };
}
