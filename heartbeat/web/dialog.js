// The one way in which the page changes anything: form, dry run, consent, task.
// The plan, the refusals and the flags that override them all come from vmha.

import { h } from "./dom.js";
import { emptyForm, filledIn, formView } from "./fields.js";
import { cited } from "./manual.js";
import { planView } from "./plan.js";
import { outdate, redraw, store } from "./store.js";
import { follow, progressOf } from "./task.js";
import { commandLine, run, withFlags } from "./vmha.js";
import { button, message, note, waiting } from "./widgets.js";

const FRESH_MS = 60_000; // an older plan is made again before it is carried out

/** @type {Dialog | null} */
let current = null;

/** @param {Operation} operation */
const isCutOff = ({ worksWithoutCluster }) =>
  Boolean(store.failure) && !worksWithoutCluster;

/** A button that opens an operation, or says why it is not possible now.
 * @param {Operation} operation @param {Props} [props] */
export function offer(operation, { text = operation.verb, ...props } = {}) {
  const { title, why } = operation;
  return button(text, () => open(operation), {
    "aria-label": title,
    "aria-disabled": why ? "true" : null,
    title: why || null,
    disabled: isCutOff(operation),
    ...props,
  });
}

/** @param {Operation} operation */
export function open(operation) {
  current = {
    operation,
    form: emptyForm(),
    values: {},
    words: [],
    risks: new Map(),
    accepted: new Set(),
    step: "unready",
    plan: null,
    task: "",
    remark: "",
  };
  redraw();
}

/** What keeps the dialog from beginning; without that, it begins. @param {Dialog} dialog */
function obstacleOf(dialog) {
  const { why, ready, fields } = dialog.operation;
  const obstacle = why
    ? message("plain", "This is not possible now.", h("p", null, why))
    : ready?.();
  if (obstacle) return obstacle;
  if (fields) dialog.step = "form";
  else submit(dialog);
  return null;
}

/** The words are fixed here: what is carried out is what was planned. @param {Dialog} dialog */
function submit(dialog) {
  const { fields, values } = filledIn(dialog.operation, dialog.form);
  if (fields.some(({ problem }) => problem)) return;
  if (dialog.operation.isUnchanged?.(values)) return;
  Object.assign(dialog, { values, words: dialog.operation.words(values) });
  rehearse(dialog);
}

/** @param {Dialog} dialog */
const wordsOf = ({ words, accepted }) => withFlags(words, ...accepted);

/** @param {Dialog} dialog */
async function rehearse(dialog, remark = "") {
  /** @type {Rehearsal} */
  const plan = { events: [], working: "", result: null, basis: basis(), at_ms: 0 };
  Object.assign(dialog, { step: "plan", plan, remark });
  redraw();
  const { unplanned } = dialog.operation;
  plan.result = unplanned
    ? { code: "ok", text: unplanned, answer: null }
    : await run(withFlags(wordsOf(dialog), "--dry-run"), (event) => {
        if (event.code === "working") plan.working = event.text;
        else plan.events.push(event);
        redraw();
      });
  plan.at_ms = Date.now();
  if (dialog.plan !== plan) return;
  for (const { event, text, facts } of plan.events) {
    if (event !== "refusal" || !facts.override) continue;
    dialog.risks.set(
      facts.override,
      (dialog.risks.get(facts.override) ?? new Set()).add(text),
    );
  }
  redraw();
}

/** What a plan depends on. */
function basis() {
  const {
    nodes = [],
    guests = [],
    mirrors = [],
    replicas = [],
    configuration,
  } = store.cluster ?? {};
  const states = [
    nodes.map((node) => node.state),
    guests.map((guest) => [guest.state, guest.node]),
    mirrors.map((mirror) => [mirror.state, mirror.sides]),
    replicas.map((replica) => [replica.state, replica.is_here]),
  ];
  return JSON.stringify([configuration, states]);
}

/** @param {Dialog} dialog */
function mayStart({ operation, step, plan }) {
  const isRefused = plan?.events.some(({ event }) => event === "refusal");
  return (
    step === "plan" && plan?.result?.code === "ok" && !isRefused && !isCutOff(operation)
  );
}

/** Plan anew if the plan is outdated, and return whether it was. @param {Dialog} dialog */
function renews(dialog) {
  const { plan } = dialog;
  const isOld = plan?.result && Date.now() - plan.at_ms > FRESH_MS;
  if (plan?.basis === basis() && !isOld) return false;
  forgetRisks(dialog); // a flag would also accept risks that nobody has seen
  if (dialog.operation.isGrave && dialog.operation.fields) {
    const remark = "The plan was out of date. Nothing was done; confirm it anew.";
    Object.assign(dialog, { step: "form", form: emptyForm(), plan: null, remark });
    redraw();
    return true;
  }
  rehearse(dialog, "The plan was out of date. Nothing was done; this is the new one.");
  return true;
}

/** @param {Dialog} dialog */
async function start(dialog) {
  Object.assign(dialog, { step: "task", remark: "" });
  redraw();
  const { asksNothing, isGrave, conflict } = dialog.operation;
  if (conflict) dialog.remark = await conflict();
  if (dialog.remark) return outdate();
  const hasAsked = dialog.plan?.events.some(
    ({ event, text }) => event === "plan" && text,
  );
  const consent = asksNothing || (isGrave && !hasAsked) ? [] : ["--yes"];
  // After a wait, vmha plans anew, and would take a loss or risk that nobody has seen.
  const loses = dialog.plan?.events.some(({ facts }) => facts.loses);
  const mayWait = !(loses || dialog.accepted.size || conflict);
  if (!mayWait && !dialog.words.includes("--no-queue")) consent.push("--no-queue");
  const result = await run(withFlags(wordsOf(dialog), ...consent, "--detach"));
  dialog.task = result.answer?.task ?? "";
  if (!dialog.task)
    dialog.remark = `${result.text} Look at Tasks before you try again.`;
  outdate();
}

/** @param {Dialog} dialog */
function forgetRisks({ risks, accepted }) {
  risks.clear();
  accepted.clear();
}

export function dialogView() {
  const dialog = current;
  if (!dialog) return null;
  const obstacle = dialog.step === "unready" && obstacleOf(dialog);
  const { operation, step, plan, task, remark } = dialog;
  const filled = step === "form" ? filledIn(operation, dialog.form) : null;
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    if (dialog.step === "form") submit(dialog);
    else if (mayStart(dialog) && !renews(dialog)) start(dialog);
  };
  const focused = { key: step, class: step, tabindex: 0, mount: focusFirst };
  const body = h(
    "div.body",
    focused,
    remark && message("warning", remark),
    isCutOff(operation) && message("bad", "The page has no connection to the cluster."),
    obstacle,
    step === (operation.fields ? "form" : "plan") &&
      operation.intro &&
      h("div.intro", null, operation.intro),
    filled && formView(filled.fields, filled.values, dialog.form),
    step === "plan" && plan && [planView(plan), risksView(dialog)],
    step === "task" && (task ? progressOf(task) : !remark && waiting("Starting…")),
    (step === "plan" || step === "task") &&
      h(
        "div",
        null,
        note("The same in a terminal:"),
        h("pre.command", null, commandLine(wordsOf(dialog))),
      ),
  );
  const title = h("h2", { id: "dialog-title" }, operation.title);
  const props = { "aria-labelledby": "dialog-title", mount: modal, onclose: close };
  return h(
    "dialog",
    props,
    h("form", { onsubmit }, title, body, footer(dialog, filled)),
  );
}

/** @param {HTMLDialogElement} element */
function modal(element) {
  element.showModal();
  return () => {
    element.onclose = null;
    element.close(); // returns the focus to the button that opened it
  };
}

/** Never the button that consents: Enter twice must not skip the plan.
 * @param {HTMLElement} body */
function focusFirst(body) {
  const first = /** @type {HTMLElement | null} */ (
    body.querySelector(
      ".field :is(input, select, textarea):enabled:not([type=radio]:not(:checked))",
    )
  );
  queueMicrotask(() => (first ?? body).focus());
}

export function close() {
  current = null;
  redraw();
}

/** @param {Dialog} dialog @param {{fields: Field[], values: Values} | null} filled */
function footer(dialog, filled) {
  const { operation, step, plan, task } = dialog;
  const back = () => {
    forgetRisks(Object.assign(dialog, { step: "form", plan: null, remark: "" }));
    redraw();
  };
  const isDanger =
    operation.isDanger ||
    dialog.accepted.size ||
    plan?.events.some(({ facts }) => facts.loses);
  const result = task ? follow(task).result : null;
  const isUnchanged = filled && operation.isUnchanged?.(filled.values);
  const consent = {
    class: isDanger ? "danger" : "primary",
    disabled: !mayStart(dialog),
  };
  return h(
    "div.actions",
    { key: `after ${step}` },
    step === "form" &&
      h(
        "button.primary",
        {
          disabled: isUnchanged || filled?.fields.some(({ problem }) => problem),
          title: isUnchanged ? "Change a value first" : null,
        },
        "Show the plan",
      ),
    step === "plan" && [
      h("button", consent, operation.consent ?? operation.verb),
      operation.fields && button("Back", back),
    ],
    result?.code === "ok" && operation.next?.(dialog.values, result.answer),
    button(step === "task" ? "Close" : "Cancel", close, {
      class: step !== "task" && "quiet",
    }),
    task && !result && note("Closing this does not end the task."),
  );
}

/** Refusals that a flag overrides stay in sight once they are accepted.
 * @param {Dialog} dialog */
function risksView(dialog) {
  return [...dialog.risks].map(([flag, texts]) => {
    const onchange = () => {
      if (renews(dialog)) return;
      if (!dialog.accepted.delete(flag)) dialog.accepted.add(flag);
      rehearse(dialog);
    };
    const box = h("input", {
      type: "checkbox",
      checked: dialog.accepted.has(flag),
      onchange,
    });
    const reasons = [...texts].map((text) => h("p", null, cited(text)));
    return message(
      "warning",
      "Refused unless you accept this",
      reasons,
      h("label", null, box, ` Accept it (${flag})`),
    );
  });
}
