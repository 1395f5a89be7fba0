// The first screen: the verdict, the problems, the forecast, and the fullest storage.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import { cited } from "../manual.js";
import { menu } from "../menu.js";
import { balance, shutdown, startup, undo } from "../operations/cluster.js";
import { sparingQuery } from "../sparing.js";
import { store } from "../store.js";
import { counted, duration, moment, size } from "../text.js";
import {
  ago,
  answered,
  badge,
  card,
  link,
  message,
  meter,
  note,
  table,
} from "../widgets.js";
import { checkView } from "./findings.js";
import { forecastView } from "./forecast.js";

const MOST_REPLICAS = 5;
const MOST_SPACES = 6;
const MOST_LINKS = 6;
const RECENT_S = 86_400;
const TONES = { healthy: "good", problems: "bad", unknown: "busy" };

/** @param {Cluster} cluster */
export function overviewScreen(cluster) {
  const { problems, warnings } = cluster;
  return [
    verdictView(cluster),
    problems.length + warnings.length > 0 &&
      card(
        problems.length ? "Problems" : "Warnings",
        null,
        problems.map((problem) => problemView(cluster, "bad", problem)),
        warnings.map((warning) => problemView(cluster, "warning", warning)),
      ),
    forecastView(cluster),
    storageCard(),
    cluster.replicas && replicasView(cluster.replicas),
    checkView(cluster),
  ];
}

function storageCard() {
  const asked = sparingQuery("storage");
  return card(
    "Storage",
    link("All storage", "storage"),
    answered(asked, (answer) => [
      storageView(answer),
      note(`Measured at ${moment(asked.at_s)}`),
    ]),
  );
}

/** In place of the verdict while Pacemaker does not run because of a shutdown. */
export const shutDownView = () =>
  message(
    "warning",
    "The cluster is shut down.",
    h(
      "p",
      null,
      "Pacemaker does not run on this node. Switch the storage on before you start the cluster.",
    ),
    h("div", null, offer(startup, { class: "primary" })),
  );

/** @param {Cluster} cluster */
function verdictView(cluster) {
  const { verdict, sentence, forecast, nodes, guests } = cluster;
  const online = nodes.filter(({ state }) => state === "online").length;
  const running = guests.filter(({ state }) => state === "running").length;
  const lines = [
    h(
      "h2",
      { "aria-live": "polite" },
      store.failure ? "The present state is unknown." : sentence,
    ),
    !store.failure && [
      forecast !== sentence && h("p", null, forecast),
      note(
        `${online} of ${counted(nodes.length, "node")} online · ${running} of ${counted(guests.length, "guest")} running`,
      ),
    ],
  ];
  const actions = [
    cluster.shutdown && !store.failure && offer(startup, { class: "primary" }),
    menu("Actions of the cluster", [balance(cluster), undo, "-", shutdown], "Actions"),
  ];
  return [
    h(
      "section.card.verdict",
      { class: store.failure ? "plain" : TONES[verdict] },
      h("div.head", null, h("div", null, lines), h("div.actions", null, actions)),
    ),
    failoverView(cluster),
  ];
}

/** @param {Cluster} cluster */
function failoverView({ failover, fenced }) {
  const last = fenced ?? failover;
  if (!last) return null;
  const text = fenced
    ? [`${fenced.node} was fenced `, ago(last.at_s), ". "]
    : ["Last failover ", ago(last.at_s), `: ${failover?.sentence}. `];
  const line = [text, link("See what happened", "history")];
  return store.heard_s - last.at_s < RECENT_S ? message("warning", line) : note(line);
}

/** @param {Cluster} cluster @param {string} tone
 * @param {{text: string, remedy: string, code?: string, subjects?: string[]}} problem */
function problemView(cluster, tone, { text, remedy, code = "", subjects = [] }) {
  const links = placesOf(cluster, code, subjects);
  return message(
    tone,
    cited(text),
    remedy && h("p", null, cited(remedy)),
    links.length > 0 && h("div.places", null, links),
  );
}

/** Links to the screens that deal with a problem.
 * @param {Cluster} cluster @param {string} code @param {string[]} subjects */
function placesOf({ nodes, guests }, code, subjects) {
  if (code === "shut-down") return [];
  if (code.startsWith("mirror-")) return [link("Open the mirrors", "mirrors")];
  if (code.startsWith("replica-")) return [link("Open the replicas", "site")];
  return Object.entries({ nodes, guests }).flatMap(([screen, members]) =>
    subjects
      .slice(0, MOST_LINKS)
      .filter((subject) => members.some(({ name }) => name === subject))
      .map((subject) => link(`Open ${subject}`, screen, subject)),
  );
}

/** What is running out comes first, then the fullest. @param {StorageGlance} answer */
function storageView({ storage, unknown, unmeasured, missing }) {
  /** @param {SpaceGlance} space */
  const rank = ({ stage, used_bytes, free_bytes }) =>
    ["", "high", "urgent"].indexOf(stage) + used_bytes / (used_bytes + free_bytes || 1);
  const fullest = [...storage].sort((a, b) => rank(b) - rank(a)).slice(0, MOST_SPACES);
  const rest = storage.length - fullest.length;
  const gaps = [...Object.keys(unknown), ...unmeasured];
  if (missing.length) gaps.push(`the files of ${counted(missing.length, "guest")}`);
  return [
    fullest.length > 0 && h("div.spaces", null, fullest.map(spaceView)),
    rest > 0 && note(`${rest} more are not shown.`),
    gaps.length > 0 && message("warning", `Not measured: ${gaps.join(", ")}.`),
    !storage.length && !gaps.length && note("No storage holds disks or backups yet."),
  ];
}

/** @param {SpaceGlance} space */
function spaceView(space) {
  const { kind, name, storages, used_bytes, free_bytes, stage, full_in_s } = space;
  const max = used_bytes + free_bytes;
  const facts = [
    `${size(free_bytes)} free of ${size(max)}`,
    kind.startsWith("thin-") && kind.replace("-", " "),
    !space.is_shared && `on ${space.nodes.join(", ")}`,
    full_in_s !== null && `full in ${duration(full_in_s)}`,
  ];
  const tone = stage && (stage === "urgent" ? "bad" : "warning");
  return h(
    "div",
    null,
    meter({ label: storages.join(", ") || name, value: used_bytes, max, tone }),
    note(facts.filter(Boolean).join(" · ")),
  );
}

/** The worst first. At the second site they are not among the guests.
 * @param {Replica[]} replicas */
function replicasView(replicas) {
  /** @param {Replica} replica */
  const rank = ({ state }) => Number(state === "current");
  const worst = [...replicas]
    .sort((a, b) => rank(a) - rank(b) || (b.lag_s ?? 0) - (a.lag_s ?? 0))
    .slice(0, MOST_REPLICAS);
  const rest = replicas.length - worst.length;
  return card(
    "What is lost if a site dies now?",
    link("All replicas", "site"),
    table(
      ["Guest", "Replica", "State", "Lag", "Drill"],
      worst.map(({ guest, site, state, labels }) => [
        `${guest} ${site}`,
        guest,
        labels.place,
        badge(store.failure ? "unknown" : state),
        labels.behind,
        labels.drilled,
      ]),
      "",
    ),
    rest > 0 && note(`${rest} more are not shown.`),
  );
}
