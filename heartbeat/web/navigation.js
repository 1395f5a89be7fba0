// The tabs of the page. A phone shows those for daily work, and the others on request.

import { h } from "./dom.js";
import { redraw, store } from "./store.js";
import { counted } from "./text.js";
import { address, button, icon } from "./widgets.js";

const DAILY = ["", "guests", "nodes"];
let isUnfolded = false;

/** @param {boolean} unfolded */
function unfold(unfolded) {
  isUnfolded = unfolded;
  redraw();
}

/** @param {[path: string, label: string, ...unknown[]][]} screens @param {string} shown */
export function navigation(screens, shown) {
  const daily = screens.filter(([path]) => DAILY.includes(path));
  const others = screens.filter(([path]) => !DAILY.includes(path));
  /** @param {typeof screens[0]} screen */
  const tab = ([path, label]) =>
    h(
      "a",
      {
        href: address(path),
        "aria-current": path === shown && "page",
        onclick: () => unfold(false),
      },
      label,
    );
  const open = others.find(([path]) => path === shown);
  const more = button(
    [open?.[1] ?? "More", icon(isUnfolded ? "up" : "down")],
    () => unfold(!isUnfolded),
    {
      class: open && "current",
      "aria-label": "More screens",
      "aria-expanded": String(isUnfolded),
    },
  );
  return h(
    "nav.screens",
    { "aria-label": "Cluster" },
    daily.map(tab),
    more,
    h("div.others", { class: isUnfolded && "unfolded" }, others.map(tab)),
  );
}

/** Problems stay in sight on every screen. */
export function problemsLink() {
  const { cluster, failure } = store;
  if (failure || cluster?.verdict !== "problems") return null;
  const count = cluster.problems.length;
  return h(
    "a.badge.bad",
    { href: address("") },
    count ? counted(count, "problem") : "problems",
  );
}
