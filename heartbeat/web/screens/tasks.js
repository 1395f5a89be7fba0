// The operations of all nodes, from this page and from terminals, and one of them.

import { h } from "../dom.js";
import { list } from "../list.js";
import { plannedView, technical } from "../plan.js";
import { outdate, polled, redraw, store } from "../store.js";
import { follow, progressOf } from "../task.js";
import { duration, moment } from "../text.js";
import { commandLine, run } from "../vmha.js";
import {
  ago,
  answered,
  badge,
  button,
  card,
  details,
  empty,
  gaps,
  link,
  message,
  note,
} from "../widgets.js";

const EVERY_S = 60; // a backup changes nothing that `vmha watch` would report
const MOST_WORDS = 6;
/** @type {Record<string, [word: string, tone: string]>} */
const STATES = {
  starting: ["running", "busy"],
  running: ["running", "busy"],
  ok: ["done", "good"],
  refused: ["refused", "warning"],
  interrupted: ["cancelled", "plain"],
  terminated: ["cancelled", "plain"],
  problems: ["failed", "bad"],
  error: ["failed", "bad"],
  defect: ["failed", "bad"],
  lost: ["lost", "bad"],
};
/** What cancelling has answered; "" while the question is open. @type {Map<string, string>} */
const cancellations = new Map();

/** @param {Task} task */
const isActive = ({ state }) => state === "starting" || state === "running";
/** @param {Task} task @returns {[word: string, tone: string]} */
const stateOf = ({ state }) => STATES[state] ?? [state, "warning"];
/** @param {Task} task */
const nodeOf = ({ id }) => id.slice(0, id.lastIndexOf(":"));
/** @param {Task} task */
const userOf = ({ user }) => user || "unknown";
/** @param {Task} task */
const tookOf = ({ started_s, ended_s }) => ended_s && duration(ended_s - started_s);

/** The command without the options that have a long value. @param {Task} task */
function titleOf({ command }) {
  const words = command.filter((word) => !/^--(yes$|json$|[^]{24})/.test(word));
  const title = words.slice(0, MOST_WORDS).join(" ");
  return words.length > MOST_WORDS ? `${title} …` : title;
}

/** @param {Cluster} _ @param {string} id */
export function tasksScreen(_, id) {
  const read = polled(EVERY_S, "tasks");
  if (!id) return card("Tasks", button("Refresh", outdate), answered(read, listView));
  /** @param {TaskList} answer */
  const show = ({ tasks, unknown }) => {
    const task = tasks.find((other) => other.id === id);
    if (task) return taskView(task);
    return card(
      "Task",
      null,
      gaps("Tasks may be missing.", unknown),
      empty(`The task ${id} is not listed.`),
    );
  };
  return [h("p", null, link("All tasks", "tasks")), answered(read, show)];
}

/** @param {TaskList} answer */
function listView({ tasks, unknown }) {
  /** @type {Column<Task>[]} */
  const columns = [
    {
      label: "Operation",
      value: titleOf,
      cell: (task) => [link(titleOf(task), "tasks", task.id), note(latestOf(task))],
    },
    {
      label: "State",
      value: (task) => stateOf(task)[0],
      cell: (task) => badge(...stateOf(task)),
      phone: "bare",
    },
    { label: "User", value: userOf, phone: "bare" },
    { label: "Node", value: nodeOf, phone: "hidden" },
    {
      label: "Started",
      value: (task) => task.started_s,
      cell: (task) => ago(task.started_s),
      descending: true,
      phone: "bare",
    },
    {
      label: "Took",
      value: (task) => task.ended_s && task.ended_s - task.started_s,
      cell: tookOf,
      descending: true,
      phone: "hidden",
    },
  ];
  const table = list({
    id: "tasks",
    rows: tasks,
    key: (task) => task.id,
    columns,
    sort: "Started",
    descending: true,
    search: (task) => [task.id, task.sentence, ...task.command].join(" "),
    filters: [
      { label: "State", all: "All states", of: (task) => stateOf(task)[0] },
      { label: "User", all: "All users", of: userOf },
    ],
    empty:
      "No task is recorded. Changes from this page and from terminals appear here.",
  });
  return [gaps("Tasks may be missing.", unknown), h("div.task-list", null, table)];
}

/** @param {Task} task */
function latestOf(task) {
  if (task.state === "lost") return "Its process or node died: the outcome is unknown.";
  if (!isActive(task)) return task.sentence;
  const { working, events } = follow(task.id);
  return working || events.filter(({ event }) => event === "progress").at(-1)?.text;
}

/** @param {Task} task */
function taskView(task) {
  const { id, command } = task;
  const plans = follow(id).events.filter(({ event }) => event === "plan");
  const ask = () => {
    cancellations.set(id, "");
    redraw();
  };
  return [
    card(
      [titleOf(task), " ", badge(...stateOf(task))],
      isActive(task) &&
        button("Cancel the task", ask, { disabled: Boolean(store.failure) }),
      details([
        ["User", userOf(task)],
        ["Node", nodeOf(task)],
        [
          "From",
          task.is_detached === false
            ? "a terminal, or another node"
            : "this page, or --detach",
        ],
        ["Started", moment(task.started_s)],
        ["Took", tookOf(task)],
      ]),
      h("pre.command", null, commandLine(command)),
      isActive(task) && cancellationView(id),
      progressOf(id),
    ),
    plans.length > 0 &&
      card(
        "Its plan",
        null,
        plans.map(({ facts, text }) => [
          plannedView(facts, text),
          technical(facts.details),
        ]),
      ),
  ];
}

/** @param {string} id */
function cancellationView(id) {
  const said = cancellations.get(id);
  if (said !== "") return said && note(said);
  const cancel = async () => {
    const { code, text } = await run(["tasks", id, "--cancel"]);
    cancellations.set(id, code === "ok" ? "The task was asked to end." : text);
    outdate();
  };
  const keep = () => {
    cancellations.delete(id);
    redraw();
  };
  return message(
    "warning",
    "End this task as Ctrl-C would?",
    h(
      "p",
      null,
      "Finished steps stay. Work that it has passed to another node continues.",
    ),
    h(
      "div.actions",
      null,
      button("End the task", cancel, { class: "danger" }),
      button("Let it run", keep),
    ),
  );
}
