// The full check. It runs only on request: it logs in to every management controller.

import { h } from "../dom.js";
import { cited, manualLink } from "../manual.js";
import { redraw, store } from "../store.js";
import { counted } from "../text.js";
import { run } from "../vmha.js";
import { ago, answered, badge, button, card, message, note } from "../widgets.js";

const SEVERITIES = [
  { severity: "error", word: "error", tone: "bad" },
  { severity: "warning", word: "warning", tone: "warning" },
  { severity: "info", word: "hint", tone: "busy" },
];
const MOST_LINES = 4;
/** @type {(Pick<Query, "result" | "notices" | "working" | "at_s"> & {configuration: string}) | null} */
let check = null;

/** @param {Cluster} cluster */
export function checkView({ configuration }) {
  const disabled = Boolean(store.failure || (check && !check.result));
  return card(
    "Full check",
    button("Run all checks", () => begin(configuration), { disabled }),
    check?.result &&
      note(
        "Checked ",
        ago(check.at_s),
        ".",
        check.configuration !== configuration &&
          " The configuration has changed since.",
      ),
    check
      ? answered(check, reportView)
      : note(
          "Finds faults before they affect a guest. It asks every node and every fence device, and changes nothing.",
        ),
  );
}

/** @param {string} configuration */
async function begin(configuration) {
  const working = "Asking the nodes and their fence devices…";
  check = { result: null, notices: [], working, at_s: store.heard_s, configuration };
  const own = check;
  redraw();
  own.result = await run(["check"], ({ code, text }) => {
    if (code === "notice") own.notices.push(text);
  });
  redraw();
}

/** @template Item @param {Item[]} items @param {(item: Item) => string} key */
function grouped(items, key) {
  /** @type {Map<string, Item[]>} */
  const groups = new Map();
  for (const item of items)
    groups.set(key(item), [...(groups.get(key(item)) ?? []), item]);
  return [...groups.values()];
}

/** @param {Examination} report */
function reportView({ findings, unknown, unasked, passed_over, checks }) {
  const levels = SEVERITIES.map((level) => {
    const own = findings.filter(({ severity }) => severity === level.severity);
    return { ...level, groups: grouped(own, ({ check }) => check) };
  });
  const gaps = [
    ...Object.entries(unasked).map(([node, text]) => ({ subject: node, text })),
    ...unknown.map(({ check, subject, reason }) => ({
      subject: `${subject} (${check})`,
      text: reason,
    })),
  ];
  const skipped = passed_over.map(({ check, reason }) => ({
    subject: check,
    text: reason,
  }));
  return [
    h(
      "div.actions",
      { role: "status" },
      `${counted(checks - skipped.length, "check")}:`,
      levels.map(
        ({ word, tone, groups }) =>
          groups.length > 0 && badge(counted(groups.length, word), tone),
      ),
      gaps.length > 0 && badge("incomplete"),
      !findings.length && !gaps.length && badge("nothing found", "good"),
    ),
    levels.map(({ word, tone, groups }) =>
      groups.map((group) => findingView(group, badge(word, tone))),
    ),
    gaps.length > 0 &&
      message("warning", "This could not be checked.", linesView(gaps)),
    skipped.length > 0 &&
      h(
        "details.note",
        null,
        h("summary", null, `${counted(skipped.length, "check")} skipped`),
        linesView(skipped),
      ),
  ];
}

/** @param {Finding[]} findings of one check @param {View} severity */
function findingView(findings, severity) {
  const [{ check, title, explanation, remedy, manual }] = findings;
  return h(
    "div.finding",
    { key: check },
    h(
      "div.head",
      null,
      h("h3", null, severity, " ", title),
      manualLink("Manual", manual),
    ),
    linesView(findings),
    note(cited(explanation)),
    h("p", null, h("span.lead", null, "What to do: "), cited(remedy)),
  );
}

/** Subjects with the same text share a line. @param {{subject: string, text: string}[]} entries */
function linesView(entries) {
  const lines = grouped(entries, ({ text }) => text).map((alike) => {
    const subjects = alike.map(({ subject }) => subject).join(", ");
    const text = cited(alike[0].text);
    if (alike.length <= MOST_LINES) return h("p", null, `${subjects}: `, text);
    const summary = h(
      "summary",
      null,
      `${alike[0].subject} and ${alike.length - 1} more: ${alike[0].text}`,
    );
    return h("details", null, summary, subjects);
  });
  const rest = lines.splice(MOST_LINES);
  return [
    lines,
    rest.length > 0 &&
      h("details", null, h("summary", null, `${rest.length} more`), rest),
  ];
}
