// The operations of all nodes, and the progress of one.

import { h } from "../dom.js";
import { outdate, query, store } from "../store.js";
import { follow, progressOf } from "../task.js";
import { duration, moment } from "../text.js";
import { commandLine, run } from "../vmha.js";
import {
  answered,
  badge,
  button,
  card,
  gaps,
  link,
  message,
  note,
  table,
} from "../widgets.js";

/** What cancelling has answered; "" while the question is open. @type {Map<string, string>} */
const cancellations = new Map();

/** @param {Task} task */
const isActive = ({ state }) => state === "starting" || state === "running";

/** @param {Cluster} _ @param {string} id */
export function tasksScreen(_, id) {
  const list = query("tasks");
  /** @type {Task | undefined} */
  const chosen = list.result?.answer?.tasks.find(
    (/** @type {Task} */ task) => task.id === id,
  );
  const columns = ["Command", "State", "Started", "User", "Progress"];
  /** @param {{tasks: Task[], unknown: Record<string, string>}} answer */
  const show = ({ tasks, unknown }) => [
    gaps("Tasks may be missing.", unknown),
    table(columns, tasks.map(row).reverse(), "No task is recorded."),
  ];
  return [
    chosen && taskView(chosen),
    card("Tasks", button("Refresh", outdate), answered(list, show)),
  ];
}

/** @param {Task} task @returns {[string, ...View[]]} */
function row(task) {
  const { id, command, state, started_s, ended_s, user } = task;
  const progress = isActive(task) ? follow(id) : null;
  return [
    id,
    link(h("code", null, commandLine(command)), "tasks", id),
    progress ? badge(state, "busy") : badge(state),
    moment(started_s),
    user || "-",
    ended_s
      ? `took ${duration(ended_s - started_s)}`
      : progress?.working || progress?.events.at(-1)?.text,
  ];
}

/** @param {Task} task */
function taskView(task) {
  const { id, command } = task;
  /** @param {string} text */
  const say = (text) => {
    cancellations.set(id, text);
    outdate();
  };
  const cancel = async () => {
    const { code, text } = await run(["tasks", id, "--cancel"]);
    say(code === "ok" ? "The task was asked to end." : text);
  };
  const said = cancellations.get(id);
  const question = message(
    "warning",
    "End this task as Ctrl-C would?",
    h(
      "p",
      null,
      "Finished steps stay. Work that it has passed to another node continues.",
    ),
    h("pre.command", null, commandLine(["tasks", id, "--cancel"])),
    h("div", null, button("End the task", cancel, { class: "danger" })),
  );
  return card(
    `Task ${id}`,
    isActive(task) &&
      button("Cancel the task", () => say(""), { disabled: Boolean(store.failure) }),
    h("pre.command", null, commandLine(command)),
    isActive(task) && (said === "" ? question : said && note(said)),
    progressOf(id),
  );
}
