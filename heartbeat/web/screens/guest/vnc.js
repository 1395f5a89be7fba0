// A guest's screen, by noVNC. vmha finds the node, and the stream ends when the guest
// leaves it; so reconnecting is all that a migration needs.

import { h } from "../../dom.js";
import { menu } from "../../menu.js";
import { pause, query, redraw } from "../../store.js";
import { screenAddress } from "../../vmha.js";
import { button, message, note, waiting } from "../../widgets.js";

const NOVNC = "../../novnc/core/rfb.js"; // the package adds it
const RETRY_MS = { first: 500, last: 30_000 };
const PATIENT_TRIES = 4;
const KEY_MS = 50; // QEMU takes 40 ms for a key with Shift, and drops what piles up
const SHIFT = 0xffe1;
const CONTROL = 0xffe3;
const ALT = 0xffe9;
const F1 = 0xffbe;
const SHIFTED = /[A-Z~!@#$%^&*()_+{}|:"<>?]/;
/** @type {Record<string, number>} */
const KEYSYMS = { "\n": 0xff0d, "\t": 0xff09 };

/** Only while it is connected. @type {Rfb | null} */
let screen = null;
let failedTries = 0;
const typing = { guest: "", text: "", problem: "", isBusy: false, isOpen: false };

/** @param {Guest} guest @param {View} chooser */
export function vncView({ name, node }, chooser) {
  if (typing.guest !== name)
    Object.assign(typing, { guest: name, text: "", problem: "", isOpen: false });
  const off = { disabled: !screen };
  /** @param {HTMLElement} element */
  const mount = (element) => connect(element, name);
  const enlarge = () => {
    document.querySelector(".guest-screen")?.requestFullscreen();
    screen?.focus();
  };
  return [
    h(
      "div.head",
      null,
      chooser,
      h(
        "div.actions",
        null,
        button("Use the keyboard", () => screen?.focus(), { ...off, id: "keyboard" }),
        menu("Send to the screen", sendMenu, "Send"),
        button("Full screen", enlarge, off),
      ),
    ),
    typing.isOpen && textView(),
    // A dead node closes no stream: another node is another element, and connects anew.
    h("div.guest-screen", {
      key: node,
      mount,
      role: "application",
      "aria-label": `Screen of ${name}`,
    }),
    screen
      ? note(`Connected to ${node}. Shift+Esc releases the keyboard.`)
      : connecting(name),
  ];
}

/** @returns {MenuEntry[]} */
function sendMenu() {
  /** @param {string} verb @param {() => void} act */
  const entry = (verb, act) => ({
    verb,
    title: verb,
    act,
    why: !screen && "Not connected",
  });
  return [
    entry("Text", () => showText(true)),
    "-",
    entry("Ctrl+Alt+Del", () => screen?.sendCtrlAltDel()),
    ...[1, 2, 3, 7].map((number) =>
      entry(`Ctrl+Alt+F${number}`, () => switchTerminal(number)),
    ),
  ];
}

/** @param {number} number */
function switchTerminal(number) {
  screen?.sendKey(CONTROL, "ControlLeft", true);
  screen?.sendKey(ALT, "AltLeft", true);
  screen?.sendKey(F1 + number - 1, `F${number}`);
  screen?.sendKey(ALT, "AltLeft", false);
  screen?.sendKey(CONTROL, "ControlLeft", false);
}

/** @param {boolean} isOpen */
function showText(isOpen) {
  typing.isOpen = isOpen;
  redraw();
}

/** The stream cannot carry the reason of a failure. @param {string} guest */
function connecting(guest) {
  if (failedTries < PATIENT_TRIES) return waiting("Connecting…");
  return message(
    "warning",
    "The screen cannot be opened. The page keeps trying.",
    h("p", null, query("console", guest, "--vnc").result?.text),
  );
}

function textView() {
  const off = { disabled: !screen || typing.isBusy };
  /** @param {{target: HTMLTextAreaElement}} event */
  const oninput = ({ target }) => {
    typing.text = target.value;
    redraw();
  };
  return h(
    "div.field",
    null,
    h("label", { for: "keys" }, "Text to type"),
    h("textarea", {
      id: "keys",
      rows: 2,
      mount: (/** @type {HTMLElement} */ field) => field.focus(),
      spellcheck: "false",
      value: typing.text,
      oninput,
    }),
    note("The guest must use the US layout, with Caps Lock off. A new line is Enter."),
    typing.problem && message("warning", typing.problem),
    h(
      "div.actions",
      null,
      button("Type it", type, off),
      button("Close", () => showText(false), { class: "quiet" }),
    ),
  );
}

/** Returns what disconnects for good. @param {HTMLElement} element @param {string} guest */
function connect(element, guest) {
  /** @type {Rfb | null} */
  let own = null;
  element.addEventListener("keydown", releaseKeyboard, true);
  import(NOVNC).then(async ({ default: RFB }) => {
    for (
      let wait = RETRY_MS.first;
      element.isConnected;
      wait = Math.min(1.5 * wait, RETRY_MS.last)
    ) {
      const rfb = (own = new RFB(element, screenAddress(guest)));
      Object.assign(rfb, { scaleViewport: true, background: "black" });
      rfb.addEventListener("connect", () => {
        [screen, wait, failedTries] = [rfb, RETRY_MS.first, 0];
        redraw();
      });
      await new Promise((resolve) => rfb.addEventListener("disconnect", resolve));
      if (screen === rfb) screen = null;
      else failedTries += 1;
      own = null;
      redraw();
      await pause(wait);
    }
  });
  return () => {
    [screen, failedTries] = [null, 0];
    own?.disconnect();
    redraw();
  };
}

/** The screen takes the Tab key too. @param {KeyboardEvent} event */
function releaseKeyboard(event) {
  if (event.key !== "Escape" || !event.shiftKey) return;
  event.preventDefault();
  event.stopPropagation();
  screen?.sendKey(SHIFT, "ShiftLeft", false);
  document.getElementById("keyboard")?.focus();
}

/** Never goes on over a new connection, which may be another guest's. */
async function type() {
  const [rfb, text] = [screen, typing.text];
  const foreign = /[^\t\n -~]/u.exec(text)?.[0];
  typing.problem = foreign
    ? `Nothing was typed: a US keyboard has no “${foreign}”.`
    : "";
  redraw();
  if (foreign || !rfb) return;
  Object.assign(typing, { isBusy: true, text: "" });
  for (const character of text) {
    const isShifted = SHIFTED.test(character);
    if (isShifted) rfb.sendKey(SHIFT, null, true);
    rfb.sendKey(KEYSYMS[character] ?? character.charCodeAt(0), null);
    if (isShifted) rfb.sendKey(SHIFT, null, false);
    await pause(KEY_MS);
    if (screen === rfb) continue;
    typing.problem = "The connection ended, so only a part of the text was typed.";
    break;
  }
  typing.isBusy = false;
  redraw();
}
