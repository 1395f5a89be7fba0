// The parts that several screens show.

import { h } from "./dom.js";
import { store } from "./store.js";
import { duration, moment } from "./text.js";

/** The colours of vmha's words. A word that is not listed is never green. */
const TONES = Object.entries({
  good: [
    "running",
    "online",
    "ok",
    "good",
    "met",
    "verified",
    "reachable",
    "current",
    "answers",
  ],
  bad: [
    "down",
    "silent",
    "unclean",
    "offline",
    "paused",
    "leave",
    "missed",
    "error",
    "fails",
    "lost",
    "defect",
    "contested",
    "unowned",
    "problems",
  ],
  busy: ["moving", "joining", "starting", "stopping", "migrating"],
  plain: ["stopped", "asleep"],
});

/** @param {string} word */
export const toneOf = (word) =>
  TONES.find(([, words]) => words.includes(word))?.[0] ?? "warning";

/** @param {string} word */
export const badge = (word, tone = toneOf(word)) =>
  h("span.badge", { class: tone }, word.replaceAll("-", " "));

/** @param {View} label @param {...string} path */
export const link = (label, ...path) => h("a", { href: address(...path) }, label);

/** @param {...string} path */
export const address = (...path) => `#/${path.map(encodeURIComponent).join("/")}`;

/** @param {string} label @param {() => unknown} onclick @param {Props} [props] */
export const button = (label, onclick, props) =>
  h("button", { type: "button", onclick, ...props }, label);

/** @param {...View} children */
export const note = (...children) => h("p.note", null, children);

/** @param {string} text */
export const waiting = (text) => h("p.waiting", { role: "status" }, text);

/** @param {string} tone @param {View} title @param {...View} body */
export const message = (tone, title, ...body) =>
  h("div.message", { class: tone }, h("p.lead", null, title), body);

/** @param {View} title @param {View} actions @param {...View} body */
export function card(title, actions, ...body) {
  const head = h(
    "div.head",
    null,
    h("h2", null, title),
    h("div.actions", null, actions),
  );
  return h("section.card", null, head, body);
}

/** @param {[string, View][]} pairs */
export function details(pairs) {
  const shown = pairs.filter(([, value]) => value || value === 0);
  return h(
    "dl",
    null,
    shown.map(([name, value]) =>
      h("div", { key: name }, h("dt", null, name), h("dd", null, value)),
    ),
  );
}

/**
 * On a phone each row becomes a block with labels.
 * @param {string[]} columns @param {[key: string, ...cells: View[]][]} rows
 * @param {string} empty what to say without rows
 */
export function table(columns, rows, empty) {
  if (!rows.length) return note(empty);
  const body = rows.map(([key, ...cells]) =>
    h(
      "tr",
      { key },
      cells.map((cell, at) => h("td", { "data-label": columns[at] }, cell)),
    ),
  );
  const head = columns.map((name) =>
    h("th", { scope: "col", "data-label": name }, name),
  );
  return h(
    "table",
    null,
    h("thead", null, h("tr", null, head)),
    h("tbody", null, body),
  );
}

/** By the node's clock, since the browser's may differ. @param {number} at_s */
export function ago(at_s) {
  const age_s = store.heard_s - at_s;
  const text = Math.abs(age_s) < 120 ? "just now" : `${duration(age_s)} ago`;
  return h("time", { title: moment(at_s) }, age_s <= -120 ? moment(at_s) : text);
}

/** Show a query's answer, or why there is none.
 * @param {Pick<Query, "result" | "notices">} query @param {(answer: any) => View} show */
export function answered({ result, notices }, show) {
  if (!result) return store.failure ? note("Not read.") : waiting("Reading…");
  const reason = result.text || `The command has failed (${result.code}).`;
  return [
    notices.map((text) => message("warning", text)),
    result.answer ? show(result.answer) : message("warning", reason),
  ];
}

/** Warn of what an answer lacks. @param {string} what @param {Record<string, string>} reasons */
export function gaps(what, reasons) {
  const lines = Object.entries(reasons).map(([name, why]) =>
    h("p", null, `${name}: ${why}`),
  );
  return lines.length > 0 && message("warning", what, lines);
}
