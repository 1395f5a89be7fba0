// The mirrored disks: what each node has, and the repairs that vmha offers.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import { list } from "../list.js";
import { manualLink } from "../manual.js";
import { keep, rebuild, verify } from "../operations/mirrors.js";
import { polled, store } from "../store.js";
import { size } from "../text.js";
import {
  ago,
  answered,
  badge,
  card,
  empty,
  link,
  message,
  meter,
  note,
} from "../widgets.js";

const EVERY_S = 60;
const PASSING = ["resync", "degraded", "unknown"];
const SECTIONS = new Map([
  ["split-brain", "how-to/mirror-repair.md#split-brain"],
  ["no-current-copy", "how-to/mirror-repair.md#only-the-outdated-node-is-left"],
  ["disk-failed", "how-to/mirror-disk.md"],
  ["differs", "how-to/mirror-repair.md#the-copies-differ"],
  ["unmirrored-disk", "reference/mirrors.md#a-disk-outside-the-mirror"],
]);

/** @param {Cluster} cluster */
export function mirrorsScreen(cluster) {
  if (!cluster.mirrors?.length) return unmirroredView(cluster);
  return answered(
    polled(EVERY_S, "mirror", "show"),
    (/** @type {{mirrors: MirrorCopies[]}} */ { mirrors }) => [
      needingRepair(mirrors).map(repairView),
      card(
        "Mirrors",
        offer(verify([]), { text: "Verify all" }),
        listView(mirrors),
        note(
          "A guest is protected only while both copies are in sync. ",
          manualLink("What the states mean", "reference/mirrors.md#states"),
        ),
      ),
    ],
  );
}

/** One rebuild repairs all mirrors of a node, so it is offered once.
 * @param {MirrorCopies[]} mirrors */
function needingRepair(mirrors) {
  const offered = new Set();
  return mirrors.filter(({ guest, repairs }) => {
    const count = offered.size;
    for (const { action, node } of repairs)
      offered.add(action === "rebuild" ? node : `${node} ${guest}`);
    return offered.size > count;
  });
}

/** @param {Cluster} cluster */
const unmirroredView = ({ nodes }) =>
  card(
    "Mirrors",
    null,
    empty(
      "No guest has mirrored disks.",
      h(
        "p",
        null,
        "With mirrors, two servers need no shared storage: each block is written to both. ",
        nodes.length === 2
          ? "Give each node a disk with vmha setup --mirror. New guests are then mirrored."
          : `They need a cluster of two nodes; this one has ${nodes.length}.`,
      ),
      manualLink("About mirrored disks", "reference/mirrors.md"),
    ),
  );

/** @param {MirrorCopies[]} rows */
function listView(rows) {
  const nodes = Object.keys(rows[0]?.sides ?? {});
  return list({
    id: "mirrors",
    rows,
    key: ({ guest }) => guest,
    sort: "State",
    empty: "No guest has mirrored disks.",
    columns: [
      {
        label: "Guest",
        value: ({ guest }) => guest,
        cell: ({ guest }) => link(guest, "guests", guest),
      },
      {
        label: "State",
        value: (row) => Number(row.protected),
        cell: stateView,
        phone: "bare",
      },
      ...nodes.map((node) => ({
        label: `Copy on ${node}`,
        cell: (/** @type {MirrorCopies} */ row) => copyText(row, node),
      })),
      {
        label: "Verified",
        value: ({ verified_s }) => verified_s ?? 0,
        cell: ({ verified_s }) => (verified_s ? ago(verified_s) : "never"),
      },
      { label: "Actions", cell: verifyView },
    ],
  });
}

/** @param {MirrorCopies} mirror */
function verifyView({ guest, sides }) {
  const areWhole = Object.values(sides).every((side) =>
    ["in-sync", "differs"].includes(side),
  );
  return offer({
    ...verify([guest]),
    why: !areWhole && "Both copies must be connected and up to date.",
  });
}

/** @param {MirrorCopies} mirror */
function stateView(mirror) {
  const { guest, state, label, text, percent, repairs } = mirror;
  if (store.failure) return badge("unknown");
  if (mirror.protected) return badge(label, "good");
  return h(
    "div.remarked",
    null,
    badge(label, PASSING.includes(state) ? "warning" : "bad"),
    percent === null
      ? !repairs.length && note(text)
      : meter({ label: `Resync of ${guest}`, value: percent, max: 100, compact: true }),
  );
}

/** @param {MirrorCopies} mirror @param {string} node */
function copyText({ sides, copies }, node) {
  const { problem, in_use, out_of_sync_kib } = copies[node];
  const parts = [
    sides[node].replaceAll("-", " "),
    in_use && "in use",
    out_of_sync_kib && `${size(1024 * out_of_sync_kib)} out of sync`,
    problem,
  ];
  return parts.filter(Boolean).join(", ");
}

/** Both choices look alike: none is recommended. @param {MirrorCopies} mirror */
function repairView(mirror) {
  const { guest, state, text, repairs } = mirror;
  const choices = repairs.map((choice) =>
    h(
      "div.node",
      { key: choice.node },
      h("h3", null, `The copy on ${choice.node}`),
      note(copyText(mirror, choice.node)),
      h("p", null, choice.action === "keep" && "If you keep it: ", choice.text),
      h(
        "div",
        null,
        offer(choice.action === "keep" ? keep(guest, choice) : rebuild(choice.node)),
      ),
    ),
  );
  return card(
    `The mirror of ${guest} needs a repair`,
    manualLink("Read this first", SECTIONS.get(state) ?? "reference/mirrors.md#states"),
    message("bad", text),
    h("div.nodes", null, choices),
  );
}
