// One file from a backup to the browser. It is saved only after vmha has ended without
// an error: a streamed download that breaks off would look like a whole file.

import { h } from "../../dom.js";
import { fileWords } from "../../operations/backup.js";
import { redraw, store } from "../../store.js";
import { size } from "../../text.js";
import { AS_ROOT } from "../../vmha.js";
import { button, message, waiting } from "../../widgets.js";

const MOST_BYTES = 2 ** 30; // the browser holds all of it
const TOO_LARGE = `Above ${size(MOST_BYTES)}, copy it to the node instead.`;
const SAVES_MS = 60_000;

/** @type {{name: string, command: Spawned, bytes: number} | null} */
let current = null;
/** @type {View} */
let failure = null;

/** @param {BackupPlace} place @param {string} name @param {number} bytes */
export const downloadButton = (place, name, bytes) =>
  button(
    "Download",
    () => (bytes > MOST_BYTES ? end(name, TOO_LARGE) : download(place, name)),
    { "aria-label": `Download ${name}`, disabled: Boolean(current || store.failure) },
  );

export function downloadView() {
  /** @param {HTMLElement} element */
  const mount = (element) => {
    element.scrollIntoView({ block: "nearest" });
  };
  if (!current) return failure && h("div", { role: "alert", mount }, failure);
  const { name, bytes } = current;
  const text = bytes
    ? `${size(bytes)} of ${name} received…`
    : `Verifying the backup, and reading ${name}…`;
  return h(
    "div.head",
    { key: "progress", mount },
    waiting(text),
    button("Cancel", () => end(name)),
  );
}

/** @param {BackupPlace} place @param {string} name */
function download(place, name) {
  const words = ["vmha", ...fileWords("extract", place, "--stdout")];
  const own = {
    name,
    command: cockpit.spawn(words, { ...AS_ROOT, binary: true }),
    bytes: 0,
  };
  /** @type {BlobPart[]} */
  const parts = [];
  current = own;
  own.command.stream((part) => {
    parts.push(part);
    own.bytes += part.length;
    if (current === own && own.bytes > MOST_BYTES) end(name, TOO_LARGE);
    redraw();
  });
  own.command.then(
    () => {
      if (current !== own) return;
      save(name, new Blob(parts, { type: "application/octet-stream" }));
      end(name);
    },
    (error) =>
      current === own && end(name, error.message || "The connection has ended."),
  );
  redraw();
}

/** @param {string} name @param {string} [problem] */
function end(name, problem) {
  const command = current?.command;
  current = null;
  command?.close("terminated");
  failure =
    problem &&
    message("bad", `${name} was not downloaded.`, h("p.lines", null, problem));
  redraw();
}

/** @param {string} name @param {Blob} content */
function save(name, content) {
  const href = URL.createObjectURL(content);
  // Within a frame, Firefox applies the frame-src of Cockpit's shell, which forbids
  // blob: (Mozilla's bug 1365502).
  Object.assign(parent.document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), SAVES_MS);
}
