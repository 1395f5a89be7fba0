// Each storage with its space and guests, and the images from which guests are made.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import { list } from "../list.js";
import { menu } from "../menu.js";
import { createFrom } from "../operations/create.js";
import { deleteImage, downloadImage } from "../operations/images.js";
import { STORAGE_KINDS, folderChooser, roomOf } from "../pickers.js";
import { polled, query } from "../store.js";
import { duration, size } from "../text.js";
import { fileButton, transfersView, upload } from "../upload.js";
import { ago, answered, badge, card, link, message, meter, note } from "../widgets.js";

const MEASURED_EVERY_S = 300;
const NAMED = 4; // more guests are folded
/** @type {Record<string, string>} */
const SPACES = {
  ...STORAGE_KINDS,
  filesystem: "File system",
  "thin-data": "Thin pool",
  "thin-metadata": "Metadata of a thin pool",
};
/** @type {Record<string, string>} */
const TONES = { high: "warning", urgent: "bad" };
const IMAGES = {
  iso: "ISO",
  image: "Disk image",
  foreign: "Exported guest",
  part: "Part of an export",
};
let chosenFolder = "";

/** @param {Cluster} cluster */
export function storageScreen(cluster) {
  const spaces = answered(polled(MEASURED_EVERY_S, "storage"), (answer) =>
    spacesView(cluster, answer),
  );
  return [card("Storage", null, spaces), imagesCard(cluster)];
}

/** @param {string} title @param {string[]} lines */
const warning = (title, lines) =>
  lines.length > 0 &&
  message(
    "warning",
    title,
    lines.map((line) => h("p", null, line)),
  );

/** @param {string[]} names */
function guestLinks(names) {
  const links = names.map((name, at) => [at > 0 && ", ", link(name, "guests", name)]);
  if (names.length <= NAMED) return links;
  return h(
    "details.storage-guests",
    null,
    h("summary", null, `${names.length} guests`),
    links,
  );
}

/** @param {StorageSpace} space */
const nameOf = ({ storages, name }) => storages.join(", ") || name;

/** @param {Cluster} cluster @param {StorageList} answer */
function spacesView(cluster, { storage, unknown, missing, named, unmeasured }) {
  const usual = named.find(({ is_default }) => is_default)?.name ?? "";
  const gaps = [
    ...Object.entries(unknown).map(
      ([node, reasons]) => `${node}: ${reasons.join("; ")}`,
    ),
    ...unmeasured.map((name) => `No node has measured ${name}.`),
    ...(missing.length
      ? [`No node has found the files of ${missing.join(", ")}.`]
      : []),
  ];
  /** @param {StorageSpace} space */
  const title = (space) => [
    h("span.lead", null, nameOf(space)),
    space.storages.includes(usual) && [" ", badge("for new guests", "plain")],
    note(
      SPACES[space.kind] ?? space.kind,
      nameOf(space) !== space.name && ` ${space.name}`,
    ),
  ];
  /** @param {StorageSpace} space */
  const where = ({ is_shared, nodes }) => {
    if (!is_shared) return `${nodes.join(", ")} only`;
    return nodes.length === cluster.nodes.length ? "all" : nodes.join(", ");
  };
  return [
    warning("Not everything was measured", gaps),
    list({
      id: "storage",
      rows: storage,
      key: ({ kind, name, nodes }) => `${kind} ${name} ${nodes}`,
      empty: gaps.length
        ? "No storage was measured."
        : "No storage holds disks or backups yet.",
      columns: [
        { label: "Name", value: nameOf, cell: title },
        {
          label: "Used",
          value: (space) => space.used_bytes / (space.used_bytes + space.free_bytes),
          cell: usedView,
          descending: true,
          phone: "bare",
        },
        { label: "Free", value: (space) => space.free_bytes, cell: freeView },
        { label: "Nodes", value: where },
        {
          label: "Guests",
          value: (space) => space.guests.length,
          cell: (space) => guestLinks(space.guests),
          descending: true,
        },
      ],
    }),
  ];
}

/** @param {StorageSpace} space */
function usedView(space) {
  const { used_bytes: value, free_bytes, stage } = space;
  const max = value + free_bytes;
  const text = `${size(value)} of ${size(max)}`;
  return h(
    "div.storage-used",
    null,
    meter({
      label: `Used of ${nameOf(space)}`,
      value,
      max,
      text,
      tone: TONES[stage],
      compact: true,
    }),
  );
}

/** @param {StorageSpace} space */
function freeView({ free_bytes, full_in_s, stage }) {
  const outlook =
    full_in_s === null ? stage && "nearly full" : `full in ${duration(full_in_s)}`;
  return [size(free_bytes), outlook && [" ", badge(outlook, TONES[stage] ?? "plain")]];
}

/** @param {Cluster} cluster */
function imagesCard(cluster) {
  const asked = query("image", "list");
  /** @type {ImageFolder[]} */
  const folders = asked.result?.answer?.folders ?? [];
  const target = folders.some(({ name }) => name === chosenFolder) ? chosenFolder : "";
  /** @param {File[]} files */
  const take = (files) => files.map((file) => upload(file, target));
  const actions = [
    offer(downloadImage(folders, target), { text: "From a URL" }),
    fileButton("Upload", take, { multiple: true, class: "primary" }),
  ];
  const [first] = folders;
  return card(
    "Images and ISOs",
    actions,
    folderChooser(folders, target, (name) => (chosenFolder = name)),
    folders.length === 1 &&
      note(
        `New files go to ${first.library}`,
        !first.is_shared && ` on ${cluster.node}`,
        ` (${roomOf(first)}).`,
      ),
    transfersView(),
    answered(asked, (answer) => imagesView(cluster, answer)),
  );
}

/** @param {Cluster} cluster @param {ImageList} answer */
function imagesView(cluster, { images, unknown, unread }) {
  /** @param {ListedImage} image */
  const users = ({ guests }) =>
    guests.length ? guestLinks(guests) : unread.length > 0 && "unknown";
  return [
    warning("Images may be missing from this list", unknown),
    unread.length > 0 && note(`The drives of ${unread.join(", ")} could not be read.`),
    list({
      id: "images",
      rows: images,
      key: ({ path }) => path,
      empty:
        "Upload an installer's ISO, a cloud image or an exported guest, to make guests from it.",
      columns: [
        {
          label: "Name",
          value: ({ name }) => name,
          cell: ({ name, path }) => h("span.lead.storage-file", { title: path }, name),
        },
        { label: "Kind", value: ({ kind }) => IMAGES[kind], phone: "bare" },
        {
          label: "Size",
          value: ({ size_bytes }) => size_bytes,
          cell: ({ size_bytes }) => size(size_bytes),
          descending: true,
          phone: "bare",
        },
        { label: "On", value: ({ nodes, storage }) => nodes?.join(", ") ?? storage },
        {
          label: "Added",
          value: ({ modified_s }) => modified_s,
          cell: ({ modified_s }) => ago(modified_s),
          descending: true,
          minor: true,
        },
        { label: "Used by", cell: users },
        { label: "Actions", cell: (image) => imageMenu(cluster, image) },
      ],
    }),
  ];
}

/** @param {Cluster} cluster @param {ListedImage} image */
function imageMenu({ node }, image) {
  const { kind, path, nodes } = image;
  return menu(`Actions of ${path}`, [
    kind !== "part" && {
      ...createFrom(kind === "foreign" ? "from" : kind, path),
      verb: "Create a guest",
      consent: "Create",
      why: nodes && !nodes.includes(node) && `Open this page on ${nodes[0]} for that.`,
    },
    deleteImage(image),
  ]);
}
