// Shows a plan: vmha's sentences, what is lost, and Pacemaker's terms behind "Details".

import { h } from "./dom.js";
import { message, table, waiting } from "./widgets.js";

const PREFORMATTED = /^( {4}| +-+ {2}-)/; // a part of a file, or the rule of a table
const RULE = /^( {2}-+){2,}$/;

/** The dry run of an operation. @param {Progress} rehearsal */
export function planView({ events, working, result }) {
  if (!result) return waiting(working || "Making the plan…");
  const refusals = events.filter(({ event }) => event === "refusal");
  const reasons = refusals.filter(({ facts }) => !facts.override);
  const isPossible = result.code === "ok" || (refusals.length > 0 && !reasons.length);
  const parts = events.map(({ event, code, text, facts }) => {
    if (event === "plan") return isPossible && plannedView(facts, text);
    if (event === "refusal" || facts.is_result || repeats(text, refusals)) return null;
    return code === "notice" ? message("warning", text) : sentences(text);
  });
  const plans = events.filter(({ event }) => event === "plan");
  const details = plans.flatMap(({ facts }) =>
    isPossible ? [facts.details] : [facts.description, facts.details],
  );
  return [
    reasons.length > 0 &&
      message(
        "bad",
        "Refused",
        reasons.map(({ text }) => sentences(text)),
      ),
    parts,
    result.code === "ok"
      ? sentences(result.text || result.answer?.sentence)
      : !refusals.length &&
        message("bad", result.text || `The plan has failed (${result.code}).`),
    technical(details.filter(Boolean).join("\n\n")),
  ];
}

/** Some commands also write each refusal as a notice.
 * @param {string} text @param {VmhaEvent[]} refusals */
export const repeats = (text, refusals) =>
  refusals.some((refusal) => text.includes(refusal.text));

/** The question is shown only by a plan that says nothing else: a button asks it.
 * @param {VmhaEvent["facts"]} facts @param {string} question */
export function plannedView({ description, loses, is_empty }, question) {
  if (is_empty) return sentences(description);
  return [
    sentences(description || question),
    loses && message("bad", "What is lost", h("p", null, loses)),
  ];
}

/** vmha's lines as paragraphs, and the indented ones as lists. @param {string} [text] */
export function sentences(text = "") {
  /** @type {string[][]} */
  const blocks = [];
  for (const line of text.split("\n")) {
    const last = blocks.at(-1);
    if (line.startsWith(" ") && last?.[0].startsWith(" ")) last.push(line);
    else blocks.push([line]);
  }
  const shown = blocks.filter(([first]) => first);
  return shown.length > 0 && h("div.sentences", null, shown.map(blockView));
}

/** @param {string[]} lines */
function blockView(lines) {
  if (!lines[0].startsWith(" ")) return h("p", null, lines[0]);
  if (lines.length > 2 && RULE.test(lines[1])) return tableView(lines);
  if (lines.some((line) => PREFORMATTED.test(line))) {
    const indent = Math.min(...lines.map((line) => line.search(/[^ ]|$/)));
    return verbatim(lines.map((line) => line.slice(indent)).join("\n"));
  }
  const items = lines.map((line) => line.trim());
  const isNumbered = items.every((item, at) => item.startsWith(`${at + 1}. `));
  return h(
    isNumbered ? "ol" : "ul",
    null,
    items.map((item) => h("li", null, isNumbered ? item.replace(/^\S+ /, "") : item)),
  );
}

/** Each group of dashes in the rule begins a column. @param {string[]} lines */
function tableView([head, rule, ...rows]) {
  const starts = [...rule.matchAll(/-+/g)].map(({ index }) => index);
  /** vmha pads by code points. @param {string} line */
  const cells = (line) =>
    starts.map((start, at) =>
      [...line]
        .slice(start, starts[at + 1])
        .join("")
        .trim(),
    );
  return table(
    cells(head),
    rows.map((row, at) => [String(at), ...cells(row)]),
    "",
  );
}

/** @param {string} text */
const verbatim = (text) => h("pre.verbatim", { tabindex: 0 }, text);

/** @param {string} text */
export const technical = (text, open = false) =>
  text &&
  h("details.technical", { open }, h("summary", null, "Details"), verbatim(text));
