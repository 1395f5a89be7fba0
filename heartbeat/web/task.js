// Follows a task and shows its progress. The task does not depend on the page.

import { h } from "./dom.js";
import { repeats, sentences, technical } from "./plan.js";
import { outdate, pause, redraw, store } from "./store.js";
import { duration } from "./text.js";
import { run } from "./vmha.js";
import { message, waiting } from "./widgets.js";

const RETRY_MS = 30_000;
/** With these and without an answer, it may be the following that has failed. */
const UNCERTAIN = ["lost", "access-denied", "not-found", "error"];
/** @type {Record<string, [tone: string, title: string]>} */
const ENDINGS = {
  refused: ["warning", "Refused."],
  terminated: ["warning", "Cancelled."],
  interrupted: ["warning", "Cancelled."],
  lost: ["warning", "The outcome is unknown."],
  "access-denied": ["warning", "The outcome is unknown."],
  error: ["bad", "vmha could not continue."],
};
/** @type {Map<string, Progress>} */
const followed = new Map();

/** @param {string} id */
export function follow(id) {
  const known = followed.get(id);
  /** @type {Progress} */
  const progress = known ?? { events: [], working: "", result: null };
  if (known) return progress;
  followed.set(id, progress);
  run(["tasks", id], (event) => {
    if (event.code === "working") progress.working = event.text;
    else progress.events.push(event);
    if (event.code === "stage") progress.working = "";
    redraw();
  }).then(async (result) => {
    progress.result = result;
    redraw();
    if (result.answer || !UNCERTAIN.includes(result.code)) return outdate();
    await pause(RETRY_MS); // its node may answer again
    followed.delete(id);
    if (store.failure) redraw();
  });
  return progress;
}

/** @param {string} id */
export function progressOf(id) {
  const { events, working, result } = follow(id);
  const refusals = events.filter(({ event }) => event === "refusal");
  const steps = events
    .filter(
      ({ event, text }) => event === "progress" && text && !repeats(text, refusals),
    )
    .filter(({ text }) => !result?.text.includes(text.trim()))
    .map(({ at_s, text }) =>
      h(
        "li",
        null,
        h("span.note", null, `+${duration(Math.round(at_s - events[0].at_s))}`),
        h("span.lines", null, text.trim()),
      ),
    );
  const isUnexplained = result?.code !== "ok" && !result?.text && !refusals.length;
  return [
    steps.length > 0 && h("ol.task-steps", null, steps),
    h(
      "div",
      { role: "status" },
      result ? ending(result, refusals) : waiting(working || "Working…"),
    ),
    result?.answer && technical(JSON.stringify(result.answer, null, 2), isUnexplained),
  ];
}

/** @param {Result} result @param {VmhaEvent[]} refusals */
function ending({ code, text, answer }, refusals) {
  const said = text || olderText(answer);
  if (code === "ok") {
    const [first, ...more] = said.split("\n");
    return message("good", first || "Done.", sentences(more.join("\n")));
  }
  const [tone, title] = ENDINGS[code] ?? ["bad", "It did not succeed."];
  const reasons = refusals.filter((refusal) => !said.includes(refusal.text));
  return message(
    tone,
    title,
    reasons.map((refusal) => sentences(refusal.text)),
    sentences(said),
  );
}

/** A node with an older release has its sentences only in the answer. @param {any} answer */
function olderText(answer) {
  const failures = Object.entries(answer?.failures ?? {}).map((pair) =>
    pair.join(": "),
  );
  return [answer?.sentence, answer?.problem, ...failures, ...(answer?.notes ?? [])]
    .filter(Boolean)
    .join("\n");
}
