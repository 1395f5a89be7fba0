// A timeline of incidents with their stages, from `vmha history`.

import { h } from "../dom.js";
import { query, redraw } from "../store.js";
import { duration, moment } from "../text.js";
import {
  answered,
  badge,
  button,
  card,
  empty,
  gaps,
  note,
  select,
} from "../widgets.js";

const PAGE = 50;
const PERIODS = {
  "1d": "24 hours",
  "7d": "7 days",
  "30d": "30 days",
  "365d": "1 year",
};
const KINDS = {
  "": "All incidents",
  failover: "Failovers",
  guest: "Starts, stops, crashes",
  move: "Moves",
  drill: "Drills",
  operation: "Who did what",
};
const shown = { since: "7d", kind: "", search: "", count: PAGE };

export function historyScreen() {
  /** @param {Typed} event */
  const oninput = ({ target }) => {
    shown.search = target.value;
    redraw();
  };
  const filters = [
    h("input", {
      type: "search",
      placeholder: "Guest, node or user",
      "aria-label": "Search",
      value: shown.search,
      oninput,
    }),
    select("Kind", Object.entries(KINDS), shown.kind, (kind) => (shown.kind = kind)),
    select(
      "Period",
      Object.entries(PERIODS),
      shown.since,
      (since) => (shown.since = since),
    ),
  ];
  const history = query("history", `--since=${shown.since}`);
  return card(
    "History",
    filters,
    answered(history, (answer) => timeline(answer, shown.kind, shown.search)),
  );
}

/** @param {{sentence: string, guests?: string[], nodes?: string[]}} entry @param {string} search */
function mentions({ sentence, guests = [], nodes = [] }, search) {
  const text = [sentence, ...guests, ...nodes].join(" ").toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

/** @param {IncidentList} history */
export function timeline(
  { incidents, operations = [], unasked, unread },
  kind = "",
  search = "",
) {
  const newest = [
    ...incidents,
    ...operations.map((one) => ({ ...one, kind: "operation", stages: null })),
  ]
    .sort((one, other) => one.at_s - other.at_s)
    .filter((incident) => !kind || incident.kind === kind)
    .filter((incident) => mentions(incident, search))
    .reverse();
  const failover = newest.find((incident) => incident.kind === "failover");
  const more = () => {
    shown.count += PAGE;
    redraw();
  };
  const items = newest
    .slice(0, shown.count)
    .map((incident, at) =>
      incident.stages
        ? incidentView(incident, newest.length - at, incident === failover)
        : operationView(incident, newest.length - at),
    );
  return [
    gaps("Some events may be missing.", { ...unasked, ...unread }),
    items.length
      ? h("ol.timeline", null, items)
      : empty(
          kind || search
            ? "Nothing matches in this period."
            : "Nothing is recorded in this period.",
        ),
    newest.length > shown.count && h("div", null, button("Show older incidents", more)),
  ];
}

/** @param {{at_s: number, sentence: string}} operation @param {number} key */
function operationView({ at_s, sentence }, key) {
  const when = note(`${moment(at_s)} · operation`);
  return h("li", { key, class: "plain" }, when, h("div", null, sentence));
}

/** @param {Incident} incident @param {number} key @param {boolean} open */
function incidentView(
  { at_s, kind, sentence, stages, outages, cause, is_over },
  key,
  open,
) {
  const isFailure = kind === "failover" || outages.some((outage) => !outage.planned);
  const summary = h(
    "summary",
    null,
    h("span.lead", null, sentence),
    " ",
    !is_over && badge("not over"),
  );
  return h(
    "li",
    { key, class: isFailure ? "bad" : "plain" },
    note(`${moment(at_s)} · ${kind}`),
    h(
      "details",
      { open },
      summary,
      h("ol.stages", null, stages.map(stageView)),
      cause && h("p", null, `Cause: ${cause}`),
    ),
  );
}

/** The bar spans the time since the stage before.
 * @param {Stage} stage @param {number} at @param {Stage[]} stages */
function stageView({ at_s, text, source, error_s }, at, stages) {
  const first_s = stages[0].at_s;
  const before_s = stages[Math.max(at - 1, 0)].at_s;
  const scale = 100 / (stages[stages.length - 1].at_s - first_s || 1);
  const style = {
    "margin-left": `${(before_s - first_s) * scale}%`,
    width: `${(at_s - before_s) * scale}%`,
  };
  const error = error_s >= 0.05 ? ` ±${duration(error_s)}` : "";
  return h(
    "li",
    null,
    h("span.offset", null, `+${(at_s - first_s).toFixed(1)} s`),
    h("span.track", null, h("span.used", { style })),
    h("span", null, text, " ", h("span.note", null, source && `(${source})`, error)),
  );
}
