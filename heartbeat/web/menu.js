// A button with a menu of operations. Only the open menu is in the document.

import { open } from "./dialog.js";
import { h } from "./dom.js";
import { redraw, store } from "./store.js";
import { button, icon, spokenName } from "./widgets.js";

const MARGIN_PX = 8;
/** @type {{label: string, entries: MenuEntries, anchor: HTMLElement} | null} */
let current = null;

/**
 * @param {string} label unique on its screen, such as "Actions of db"
 * @param {MenuEntries} entries a function is called only while the menu is open
 * @param {string} [text] what the button shows instead of three dots
 */
export function menu(label, entries, text) {
  if (current?.label === label) current.entries = entries;
  /** @param {{currentTarget: HTMLElement}} event */
  const onclick = ({ currentTarget }) => {
    current = { label, entries, anchor: currentTarget };
    redraw();
  };
  const props = {
    type: "button",
    class: !text && "quiet dots",
    onclick,
    disabled: Boolean(store.failure),
    "aria-label": spokenName(text, label),
    "aria-haspopup": "menu",
    "aria-expanded": String(current?.label === label),
  };
  return h("button", props, text ? [text, " ", icon("down")] : icon("dots"));
}

export function closeMenu() {
  current?.anchor.focus();
  current = null;
  redraw();
}

export function menuView() {
  if (store.failure || !current?.anchor.isConnected) current = null;
  if (!current) return null;
  const { label, entries, anchor } = current;
  const items = (Array.isArray(entries) ? entries : entries()).map((entry) =>
    entry === "-" ? h("hr") : entry && itemView(entry),
  );
  /** @param {HTMLElement} element */
  const mount = (element) => {
    const follow = () => place(element, anchor);
    const listening = new AbortController();
    for (const name of ["resize", "scroll"])
      addEventListener(name, follow, { signal: listening.signal });
    follow();
    element.querySelector("button")?.focus();
    return () => listening.abort();
  };
  return [
    h("div.backdrop", { onclick: closeMenu }),
    h("div.menu", { role: "menu", "aria-label": label, mount, onkeydown }, items),
  ];
}

/** @param {Operation | MenuAction} entry */
function itemView(entry) {
  const { verb, title, why, isDanger } = entry;
  const choose = () => {
    if (why) return;
    closeMenu();
    if ("act" in entry) entry.act();
    else open(entry);
  };
  return button([verb, why && h("span.note", null, why)], choose, {
    role: "menuitem",
    class: isDanger && "destroys",
    "aria-label": why ? null : title, // with a reason, it is read out as it is shown
    "aria-disabled": why ? "true" : null,
  });
}

/** Below its button, as far as the window has room.
 * @param {HTMLElement} element @param {HTMLElement} anchor */
function place(element, anchor) {
  const { bottom, right } = anchor.getBoundingClientRect();
  const top = Math.min(bottom + 2, innerHeight - element.offsetHeight - MARGIN_PX);
  const left = right - element.offsetWidth;
  element.style.setProperty("--top", `${Math.max(top, MARGIN_PX)}px`);
  element.style.setProperty("--left", `${Math.max(left, MARGIN_PX)}px`);
}

/** @param {KeyboardEvent & {currentTarget: HTMLElement}} event */
function onkeydown(event) {
  if (event.key === "Escape" || event.key === "Tab") return closeMenu();
  const items = [...event.currentTarget.querySelectorAll("button")];
  const at = items.findIndex((item) => item === document.activeElement);
  const next = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
  if (next === undefined) return;
  event.preventDefault();
  items.at(next % items.length)?.focus();
}
