// The parts that several screens show.

import { h } from "./dom.js";
import { redraw, store } from "./store.js";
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
  plain: ["stopped", "asleep", "template"],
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

/** @param {string} text */
function wordsOf(text) {
  const words = text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
  return ` ${words.join(" ")} `;
}

/** Voice control finds a button by the words on it, so its name has them (WCAG 2.5.3).
 * @param {View} label @param {string} name */
export function spokenName(label, name) {
  const shown = [label].flat().find((part) => typeof part === "string");
  return !shown || wordsOf(name).includes(wordsOf(shown)) ? name : `${shown}: ${name}`;
}

/** @param {View} label @param {() => unknown} onclick @param {Props} [props] */
export function button(label, onclick, props = {}) {
  const name = props["aria-label"];
  const spoken = typeof name === "string" && { "aria-label": spokenName(label, name) };
  return h("button", { type: "button", onclick, ...props, ...spoken }, label);
}

const ICONS = {
  dots: "M8 2.7v.6M8 7.7v.6M8 12.7v.6",
  down: "M4.5 6.5 8 10l3.5-3.5",
  up: "M4.5 10 8 6.5l3.5 3.5",
};

/** @param {keyof typeof ICONS} name */
export const icon = (name) =>
  h(
    "svg.icon",
    { viewBox: "0 0 16 16", "aria-hidden": "true" },
    h("path", { d: ICONS[name] }),
  );

/** A choice outside of a form. @param {string} label @param {string[][]} choices value and text
 * @param {string} value @param {(value: string) => void} choose */
export function select(label, choices, value, choose) {
  /** @param {Typed} event */
  const oninput = ({ target }) => {
    choose(target.value);
    redraw();
  };
  const options = choices.map(([value, text]) =>
    h("option", { key: value, value }, text),
  );
  return h("select", { "aria-label": label, value, oninput }, options);
}

/** @param {string} label @param {[text: string, ...path: string[]][]} links
 * @param {string} current the text of the open one */
export const tabs = (label, links, current) =>
  h(
    "nav",
    { "aria-label": label },
    links.map(([text, ...path]) =>
      h(
        "a",
        {
          key: text,
          href: address(...path),
          "aria-current": text === current && "page",
        },
        text,
      ),
    ),
  );

/** A bar with its figure. What is unknown has no bar. @param {Meter} meter */
export function meter({ label, value, max, text, tone, compact }) {
  const percent = value != null && max ? (100 * value) / max : null;
  const figure = text ?? (percent === null ? "unknown" : `${Math.round(percent)} %`);
  const filled = Math.min(Math.max(percent ?? 0, 0), 100);
  const props = {
    role: "meter",
    "aria-label": label,
    "aria-valuenow": Math.round(filled),
    "aria-valuetext": figure,
  };
  return h(
    "div.meter",
    { class: compact && "compact" },
    h(
      "div.head",
      null,
      !compact && h("span", null, label),
      h("span.figure", null, figure),
    ),
    percent !== null &&
      h(
        "div.track",
        props,
        h("span.used", { class: tone, style: { width: `${filled}%` } }),
      ),
  );
}

/** What stands in place of things that do not exist. @param {View} title @param {...View} body */
export const empty = (title, ...body) =>
  h("div.empty", null, h("div", null, title), body);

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
 * @param {Pick<Query, "result" | "notices"> & Partial<Query>} query
 * @param {(answer: any) => View} show */
export function answered({ result, notices, working, isOld }, show) {
  if (!result)
    return store.failure
      ? note("Not read.")
      : h("div.reading", null, waiting(working || "Reading…"));
  const reason = result.text || `The command has failed (${result.code}).`;
  return h(
    "div.answer",
    { class: isOld && "stale" },
    notices.map((text) => message("warning", text)),
    result.answer ? show(result.answer) : message("warning", reason),
  );
}

/** For an operation's `ready`: null once each query has a current answer.
 * @param {...Query} queries */
export function pending(...queries) {
  const open = queries.find((query) => !query.result?.answer || query.isOld);
  if (!open) return null;
  return answered(open.isOld ? { ...open, result: null } : open, () => null);
}

/** Warn of what an answer lacks. @param {string} what @param {Record<string, string>} reasons */
export function gaps(what, reasons) {
  const lines = Object.entries(reasons).map(([name, why]) =>
    h("p", null, `${name}: ${why}`),
  );
  return lines.length > 0 && message("warning", what, lines);
}
