// A guest's serial console: `vmha console` on a terminal of the node, shown by xterm.js.
// A session that has ended is opened again only on request, or on the guest's next node:
// a colleague may have taken it over.

import { h } from "../../dom.js";
import { redraw } from "../../store.js";
import { AS_ROOT, commandLine } from "../../vmha.js";
import { button, message, note } from "../../widgets.js";

const XTERM = "../../xterm/xterm.js"; // the package adds it
// A serial line carries no window size, and guests assume this one.
const SIZE = { cols: 80, rows: 24 };
const FONT_PX = { least: 12, most: 17, perColumn: 0.59 }; // a cell is rounded down
const MARGINS_PX = 34; // with the scroll bar

/** @type {{terminal: Xterm, session: Spawned | null} | null} */
let current = null;
let isMissing = false;

/** @param {Guest} guest @param {View} chooser */
export function serialView({ name, node }, chooser) {
  const hasEnded = current && !current.session;
  const actions = hasEnded
    ? [
        button("Connect again", () => connect(name), { id: "keyboard" }),
        button("Take it over", () => connect(name, "--force")),
      ]
    : button("Use the keyboard", () => current?.terminal.focus(), {
        id: "keyboard",
        disabled: !current,
      });
  /** @param {HTMLElement} element */
  const mount = (element) => open(element, name);
  return [
    h("div.head", null, chooser, h("div.actions", null, actions)),
    isMissing
      ? message(
          "warning",
          "The terminal emulator (xterm.js) cannot be loaded. In a terminal:",
          h("pre.command", null, commandLine(["console", name])),
        )
      : [
          h("link", { rel: "stylesheet", href: "xterm/xterm.css" }),
          h("div.guest-terminal", {
            key: node,
            mount,
            role: "application",
            "aria-label": `Serial console of ${name}`,
          }),
          note(
            hasEnded
              ? "The session has ended."
              : "Ctrl+Insert copies, Shift+Insert pastes, and Shift+Esc releases the keyboard.",
          ),
        ],
  ];
}

/** Returns what closes it. @param {HTMLElement} element @param {string} guest */
function open(element, guest) {
  import(XTERM).then(
    ({ Terminal, CanvasAddon }) => {
      if (!element.isConnected) return;
      const column_px = Math.floor((element.clientWidth - MARGINS_PX) / SIZE.cols);
      const fontSize = Math.min(
        Math.max(column_px / FONT_PX.perColumn, FONT_PX.least),
        FONT_PX.most,
      );
      /** @type {Xterm} */
      const terminal = new Terminal({
        ...SIZE,
        fontSize,
        fontFamily: "monospace",
        scrollback: 5000,
        screenReaderMode: true,
      });
      // Not by loadAddon: in 5.3 the addon fails when its terminal disposes of it.
      if (CanvasAddon) new CanvasAddon().activate(terminal);
      terminal.open(element);
      // Version 3.8 has the items of this list, but not its role.
      element.querySelector(".xterm-accessibility-tree")?.setAttribute("role", "list");
      terminal.attachCustomKeyEventHandler(isForGuest);
      /** @param {string} keys */
      const send = (keys) => {
        if (current?.terminal === terminal)
          current.session?.input(new TextEncoder().encode(keys), true);
      };
      if (terminal.onData) terminal.onData(send);
      else terminal.on?.("data", send);
      current = { terminal, session: null };
      connect(guest);
    },
    () => {
      isMissing = true;
      redraw();
    },
  );
  return () => {
    const own = current;
    current = null;
    own?.session?.close("terminated");
    own?.terminal.dispose();
  };
}

/** @param {string} guest @param {...string} flags */
function connect(guest, ...flags) {
  const own = current;
  if (!own || own.session) return;
  // Binary, because a guest may send bytes that are no UTF-8.
  const how = { ...AS_ROOT, err: "out", pty: true, binary: true };
  const session = cockpit.spawn(["vmha", "console", guest, ...flags], how);
  const decoder = new TextDecoder();
  session.stream((bytes) => {
    if (current === own) own.terminal.write(decoder.decode(bytes, { stream: true }));
  });
  const ended = () => {
    own.session = null;
    redraw();
  };
  session.then(ended, ended);
  own.session = session;
  own.terminal.focus();
  redraw();
}

/** The terminal takes the Tab key too. @param {KeyboardEvent} event */
function isForGuest({ type, key, shiftKey }) {
  if (key !== "Escape" || !shiftKey) return true;
  if (type === "keydown") document.getElementById("keyboard")?.focus();
  return false;
}
