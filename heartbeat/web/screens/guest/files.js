// The files in one backup. Their names come from the guest, and stay text.

import { offer } from "../../dialog.js";
import { h } from "../../dom.js";
import { list } from "../../list.js";
import { menu } from "../../menu.js";
import { extract, fileWords } from "../../operations/backup.js";
import { queryOnce, redraw } from "../../store.js";
import { moment, size } from "../../text.js";
import {
  answered,
  button,
  card,
  gaps,
  link,
  message,
  note,
  select,
} from "../../widgets.js";
import { downloadButton, downloadView } from "./download.js";

const LATEST_S = 2.5e11; // a guest can set any time

/** @type {BackupPlace} */
let place = { guest: "", at: "", filesystem: "", path: "/" };
/** Kept while the next folder is read. @type {BackupFolder["filesystems"]} */
let filesystems = [];

/** @param {Partial<BackupPlace>} change */
function go(change) {
  place = { ...place, ...change };
  redraw();
}

/** @param {string} guest @param {string} at @param {string} node */
export function filesView(guest, at, node) {
  if (place.guest !== guest || place.at !== at) {
    place = { guest, at, filesystem: "", path: "/" };
    filesystems = [];
  }
  const folder = queryOnce(...fileWords("files", place));
  // Without an operating system there may be no "/", but file systems to choose from.
  const hasFailed = folder.result && !folder.result.answer;
  const source =
    hasFailed && !filesystems.length
      ? queryOnce(...fileWords("files", { ...place, filesystem: "", path: "" }))
      : folder;
  if (!filesystems.length) filesystems = source.result?.answer?.filesystems ?? [];
  return card(
    [link("Backups", "guests", guest, "backups"), ` / ${at}`],
    folder.result?.answer && offer(extract(place, node)),
    pathView(),
    downloadView(),
    answered(folder, (answer) =>
      answer.copy === at
        ? entriesView(answer, node)
        : message("warning", `${guest} has no usable backup ${at}.`),
    ),
  );
}

function pathView() {
  /** @param {Event & {target: {path: HTMLInputElement}}} event */
  const onsubmit = (event) => {
    event.preventDefault();
    go({ path: event.target.path.value });
  };
  const choices = filesystems.map(({ name, kind, size_bytes, label }) => [
    name,
    `${name} ${label} (${kind}, ${size(size_bytes)})`,
  ]);
  return h(
    "form.actions.guest-location",
    { onsubmit },
    button("Up", () => go({ path: place.path.replace(/\/*[^/]*\/*$/, "") || "/" }), {
      disabled: place.path === "/",
    }),
    h("input", {
      name: "path",
      "aria-label": "Path",
      value: place.path,
      required: true,
      spellcheck: "false",
      autocapitalize: "off",
    }),
    h("button", null, "Open"),
    choices.length > 1 &&
      select(
        "File system",
        [["", "As the guest mounts them"], ...choices],
        place.filesystem,
        (filesystem) => go({ filesystem, path: "/" }),
      ),
  );
}

/** @param {BackupFolder} folder @param {string} node */
function entriesView({ entries, unreadable }, node) {
  /** @param {BackupFile} file */
  const nameOf = ({ path }) => path.slice(path.lastIndexOf("/") + 1);
  /** @param {BackupFile} file */
  function nameView(file) {
    const { kind, path, target } = file;
    const name = kind === "folder" ? `${nameOf(file)}/` : nameOf(file);
    return h(
      "div.guest-path",
      null,
      ["folder", "link"].includes(kind)
        ? button(name, () => go({ path }), { class: "quiet" })
        : name,
      target && note(`→ ${target}`),
    );
  }
  /** @param {BackupFile} file */
  function actions(file) {
    const own = { ...place, path: file.path };
    return (
      !["unknown", "special"].includes(file.kind) && [
        ["file", "hard link"].includes(file.kind) &&
          downloadButton(own, nameOf(file), file.size_bytes),
        menu(`Actions of ${file.path}`, () => [extract(own, node)]),
      ]
    );
  }
  return [
    gaps("These cannot be read.", unreadable),
    list({
      id: `files in ${place.path}`,
      rows: entries,
      key: ({ path }) => path,
      empty: "This folder is empty.",
      columns: [
        {
          label: "Name",
          value: (file) => (file.kind === "folder" ? " " : "") + nameOf(file),
          cell: nameView,
        },
        {
          label: "Size",
          value: ({ size_bytes }) => size_bytes,
          descending: true,
          phone: "bare",
          cell: ({ kind, size_bytes }) => (kind === "file" ? size(size_bytes) : kind),
        },
        {
          label: "Modified",
          value: ({ modified_s }) => modified_s,
          descending: true,
          phone: "bare",
          cell: ({ modified_s }) =>
            modified_s > 0 && modified_s < LATEST_S && moment(modified_s),
        },
        { label: "Actions", cell: actions },
      ],
    }),
  ];
}
