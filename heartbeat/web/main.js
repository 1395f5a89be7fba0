// The frame of the page: theme, navigation, and the warnings above every screen.

import { close, dialogView } from "./dialog.js";
import { h, patch } from "./dom.js";
import { closeMenu, menuView } from "./menu.js";
import { navigation, problemsLink } from "./navigation.js";
import { guestScreen } from "./screens/guest.js";
import { guestsScreen } from "./screens/guests.js";
import { historyScreen } from "./screens/history.js";
import { manualScreen } from "./screens/manual.js";
import { mirrorsScreen } from "./screens/mirrors.js";
import { networksScreen } from "./screens/networks.js";
import { nodesScreen } from "./screens/nodes.js";
import { overviewScreen, shutDownView } from "./screens/overview.js";
import { siteScreen } from "./screens/site.js";
import { storageScreen } from "./screens/storage.js";
import { tasksScreen } from "./screens/tasks.js";
import { noteVisibility, oldestShown, outdate, redraw, store, watch } from "./store.js";
import { duration, moment } from "./text.js";
import { link, message, waiting } from "./widgets.js";

/** @type {[path: string, label: string, (cluster: Cluster, name: string) => View][]} */
const SCREENS = [
  ["", "Overview", overviewScreen],
  [
    "guests",
    "Guests",
    (cluster, name) => (name ? guestScreen(cluster, name) : guestsScreen(cluster)),
  ],
  ["nodes", "Nodes", nodesScreen],
  ["storage", "Storage", storageScreen],
  ["networks", "Networks", networksScreen],
  ["mirrors", "Mirrors", mirrorsScreen],
  ["site", "Second site", siteScreen],
  ["history", "History", historyScreen],
  ["tasks", "Tasks", tasksScreen],
];
const PEERS = "vmha:peers";
const prefersDark = matchMedia("(prefers-color-scheme: dark)");
let place = location.hash;

function page() {
  const { cluster, failure } = store;
  const [path = "", name = ""] = cockpit.location.path;
  const [shown, , screen] = SCREENS.find(([own]) => own === path) ?? SCREENS[0];
  const title = cluster?.cluster ? `Cluster ${cluster.cluster}` : "Cluster";
  const isAllowed = failure?.code !== "access-denied";
  const others = peers();
  const isManual = path === "manual";
  const content = isManual
    ? manualScreen()
    : cluster && isAllowed && screen(cluster, name);
  const dialog = dialogView();
  const old_s = oldestShown();
  return [
    h(
      "header",
      null,
      h("h1", null, title),
      navigation(SCREENS, isManual ? path : shown),
      problemsLink(),
      old_s !== null && refreshingView(old_s),
    ),
    h(
      "main",
      null,
      h("div.banner", { role: "alert" }, failure && failureView(failure, others)),
      machinesWarning(),
      !cluster && !failure && waiting("Reading the cluster…"),
      content &&
        h(
          "div.screen",
          { key: `${shown}/${name}`, class: failure && "stale" },
          content,
        ),
    ),
    h(
      "footer.note",
      null,
      cluster && !failure && [`Served by ${cluster.node}. `, others, " "],
      link("Manual", "manual"),
    ),
    menuView(),
    dialog,
  ];
}

/** @param {number} read_s */
function refreshingView(read_s) {
  const age_s = store.heard_s - read_s;
  const text =
    age_s < 60 ? "Refreshing…" : `Refreshing data from ${duration(age_s)} ago…`;
  return h("p.waiting.refreshing", { role: "status" }, text);
}

/** @param {Result} failure @param {View} others */
function failureView({ code, text }, others) {
  if (code === "shut-down") return shutDownView();
  if (code === "access-denied") {
    const way = "Select “Limited access” in Cockpit's top bar to turn it on.";
    return message(
      "warning",
      "This page needs administrative access.",
      h("p", null, way),
    );
  }
  const node = store.cluster?.node ?? "This node";
  const isLost = code === "silent" || code === "lost";
  const age = `What you see is out of date: it is from ${moment(store.heard_s)}.`;
  return message(
    "bad",
    isLost
      ? `${node} does not answer: it is lost, or busy.`
      : `${node} cannot read the cluster.`,
    [text, store.cluster && age, others].map((line) => line && h("p", null, line)),
  );
}

/** Links to this page on the other nodes; kept for a visit while Pacemaker is down. */
function peers() {
  const { cluster } = store;
  if (cluster) localStorage.setItem(PEERS, JSON.stringify(hosts(cluster)));
  /** @type {[string, string][]} */
  const known = JSON.parse(localStorage.getItem(PEERS) ?? "[]");
  const links = known.map(([name, host], at) => {
    const url = new URL("/vmha", location.href);
    url.hostname = host.includes(":") ? `[${host}]` : host;
    return [at > 0 && ", ", h("a", { href: url.href, target: "_top" }, name)];
  });
  return links.length > 0 && ["Open this page on ", links, "."];
}

/** Address the others as the browser addresses this node. @param {Cluster} cluster */
function hosts({ node, nodes, addresses }) {
  const here = location.hostname.replace(/^\[|\]$/g, "");
  const ring = addresses[node]?.indexOf(here) ?? -1;
  const domain = here.startsWith(`${node}.`) ? here.slice(node.length) : "";
  return nodes
    .filter(({ name }) => name !== node)
    .map(({ name }) => [name, addresses[name]?.[ring] ?? name + domain]);
}

function machinesWarning() {
  if (!cockpit.manifests?.machines?.menu) return null;
  const why =
    "It stops and moves guests behind Pacemaker's back, and a guest can then run twice. To hide it, run this as root on every node, and log in again:";
  return message(
    "warning",
    "Do not use Cockpit's page “Virtual machines” for guests of the cluster.",
    h("p", null, why),
    h(
      "pre.command",
      null,
      `echo '{"menu": null}' >/etc/cockpit/machines.override.json`,
    ),
  );
}

function applyTheme() {
  const style = localStorage.getItem("shell:style") ?? "auto";
  const isDark = style === "dark" || (style === "auto" && prefersDark.matches);
  document.documentElement.classList.toggle("dark", isDark);
  // From Cockpit 337 on, pages keep a distance from the menu.
  const isInset = parent.document.querySelector("[class*=pf-v6-]") !== null;
  document.documentElement.classList.toggle("inset", isInset);
}

/** What was open belongs to the screen that is left. A busy browser may draw the new
 * screen before it reports the new address, so the first of the two does this. */
function noteLocation() {
  if (location.hash === place) return;
  place = location.hash;
  close();
  closeMenu();
  scrollTo(0, 0);
  outdate();
}

function render() {
  try {
    noteLocation();
    patch(document.body, page());
  } catch (error) {
    // What was drawn last may say that all is well.
    const title = "This page has failed. Reload it, or use vmha status.";
    patch(document.body, message("bad", title, h("p", null, String(error))));
    throw error;
  }
}

watch();
store.render = render;
applyTheme();
for (const name of ["storage", "cockpit-style"]) addEventListener(name, applyTheme);
prefersDark.addEventListener("change", applyTheme);
cockpit.addEventListener("visibilitychange", noteVisibility);
cockpit.addEventListener("locationchanged", noteLocation);
redraw();
