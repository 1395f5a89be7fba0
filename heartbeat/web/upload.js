// Brings files to `vmha image add`: uploads, and downloads that a form waits for.
// They go on while other screens are shown, and end with the tab.
//
// Browser and bridge queue whatever they are given, and cockpit.spawn does not tell when
// it has left. So the command's progress is the flow control, on every Cockpit alike.

import { h } from "./dom.js";
import { outdate, redraw, store } from "./store.js";
import { options, run } from "./vmha.js";
import { button, message, meter, note } from "./widgets.js";

const MIB = 1024 ** 2;
// A second or two of data is under way, since all other requests wait behind it.
const WINDOW = { least: MIB / 2, most: 24 * MIB, ms: 1500 };

/** @type {Set<Transfer>} */
const transfers = new Set();
/** One upload at a time. @type {Promise<unknown>} */
let turn = Promise.resolve();

/** Resolves to its path on the node, or to "" after a failure.
 * @param {File} file @param {string} storage */
export function upload(file, storage, owner = "") {
  const transfer = begin(file.name, owner);
  const given = options({ name: file.name, size: String(file.size), storage });
  const path = turn.then(() =>
    receive(transfer, ["-", ...given], sender(transfer, file)),
  );
  turn = path;
  return path;
}

/** The same for a URL, which the node reads.
 * @param {string} url @param {Values} given options @param {string} owner */
export function download(url, given, owner) {
  const transfer = begin(url.split("?")[0].split("/").pop() || "The download", owner);
  const problem = urlProblem(url);
  if (problem) abort(transfer, "error", problem);
  return receive(transfer, [url, ...options(given)]);
}

/** A URL must not pass for an option or a path, nor put a password on a command line.
 * @param {string} url */
export const urlProblem = (url) =>
  !/^https?:\/\/[^/@]+\//.test(url) &&
  "Give the https:// or http:// address of a file, without a password.";

/** @param {string} name @param {string} owner */
function begin(name, owner) {
  /** @type {Transfer} */
  const transfer = {
    name,
    owner,
    working: "waiting",
    done_bytes: 0,
    size_bytes: null,
    notices: [],
    command: null,
    result: null,
  };
  for (const earlier of transfers)
    if (earlier.result && earlier.name === name) transfers.delete(earlier);
  transfers.add(transfer);
  addEventListener("beforeunload", warnOfLeaving);
  redraw();
  return transfer;
}

/** @param {BeforeUnloadEvent} event */
function warnOfLeaving(event) {
  if ([...transfers].some(({ result }) => !result)) event.preventDefault();
}

/** @param {Transfer} transfer @param {string[]} words @param {() => unknown} [onProgress]
 * @returns {Promise<string>} */
async function receive(transfer, words, onProgress) {
  if (transfer.result) return "";
  /** @param {VmhaEvent} event */
  const heard = ({ code, text, facts }) => {
    if (code === "notice") transfer.notices.push(text);
    if (code === "working") transfer.working = text.replace(`${transfer.name}: `, "");
    if (facts.done_bytes !== undefined) {
      transfer.done_bytes = facts.done_bytes;
      transfer.size_bytes = facts.size_bytes;
      onProgress?.();
    }
    redraw();
  };
  const result = await run(["image", "add", ...words], heard, (command) => {
    transfer.command = command;
  });
  transfer.result ??= result;
  outdate();
  return transfer.result.answer?.path ?? "";
}

/** A function that sends what the command's progress allows; the first one says that it
 * has accepted name and size. @param {Transfer} transfer @param {File} file */
function sender(transfer, file) {
  let sent = 0;
  let allowed = 0;
  let isSending = false;
  /** @type {{at_ms: number, done: number}[]} */
  let recent = [];
  return async () => {
    const done = transfer.done_bytes;
    const now_ms = performance.now();
    recent = [
      ...recent.filter(({ at_ms }) => now_ms - at_ms < WINDOW.ms),
      { at_ms: now_ms, done },
    ];
    const ahead = Math.min(WINDOW.least + done - recent[0].done, WINDOW.most);
    allowed = Math.min(done + ahead, file.size);
    if (isSending) return;
    isSending = true;
    try {
      while (sent < allowed) {
        const end = Math.min(sent + MIB, allowed);
        // A buffer of its own: cockpit.js ignores the offset of a view.
        const bytes = new Uint8Array(await file.slice(sent, end).arrayBuffer());
        if (transfer.result) return;
        sent = end;
        transfer.command?.input(bytes, sent < file.size);
      }
    } catch {
      abort(transfer, "error", "The browser cannot read the file. Has it changed?");
    }
    isSending = false;
  };
}

/** With a problem, Cockpit sends SIGTERM, and the command deletes what it has written.
 * @param {Transfer} transfer @param {string} code @param {string} text */
function abort(transfer, code, text) {
  transfer.result ??= { code, text, answer: null };
  transfer.command?.close("cancelled");
  redraw();
}

/** A button that opens the browser's choice of files.
 * @param {string} text @param {(files: File[]) => unknown} take
 * @param {{multiple?: boolean, accept?: string, class?: string}} props */
export function fileButton(text, take, { multiple, accept, ...props }) {
  /** @param {Typed} event */
  const onchange = ({ target }) => {
    const files = [...(target.files ?? [])];
    target.value = ""; // the same file may be chosen again
    if (files.length) take(files);
  };
  /** @param {{target: {previousSibling: HTMLElement}}} event */
  const onclick = ({ target }) => target.previousSibling.click();
  const disabled = Boolean(store.failure);
  return [
    h("input", {
      type: "file",
      hidden: true,
      "aria-label": "File to upload",
      multiple,
      accept,
      onchange,
    }),
    h("button", { type: "button", onclick, disabled, ...props }, text),
  ];
}

/** The transfers of one form, or all. @param {string} [owner] */
export function transfersView(owner) {
  const shown = [...transfers].filter(
    ({ owner: own, result, notices }) =>
      (owner === undefined || own === owner) &&
      !(own && result?.code === "ok" && !notices.length),
  );
  return [
    shown.map(transferView),
    shown.some(({ result }) => !result) &&
      note("Keep this tab open until the transfer has ended."),
  ];
}

/** @param {Transfer} transfer */
function transferView(transfer) {
  const { name, working, done_bytes, size_bytes, notices, result } = transfer;
  /** @param {string} verb @param {() => void} act */
  const action = (verb, act) =>
    button(verb, act, {
      class: "quiet",
      "aria-label": `${verb} the transfer of ${name}`,
    });
  if (!result)
    return h(
      "div.transfer",
      null,
      meter({ label: name, value: done_bytes, max: size_bytes, text: working }),
      action("Cancel", () => abort(transfer, "cancelled", "")),
    );
  const dismiss = () => {
    transfers.delete(transfer);
    redraw();
  };
  const texts = result.code === "ok" ? notices : [result.text];
  const lines = texts.map((text) => h("p", null, text));
  let ending = message("bad", `The transfer of ${name} has failed.`, lines);
  if (result.code === "cancelled")
    ending = message("plain", `The transfer of ${name} was cancelled.`);
  if (result.code === "ok")
    ending = message(
      notices.length ? "warning" : "good",
      result.answer.sentence,
      lines,
    );
  return h("div.transfer", { role: "status" }, ending, action("Dismiss", dismiss));
}
