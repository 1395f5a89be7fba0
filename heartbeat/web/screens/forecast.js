// The nodes with their guests, and where these would go if one node died.

import { h } from "../dom.js";
import { redraw } from "../store.js";
import { duration } from "../text.js";
import {
  address,
  badge,
  button,
  card,
  link,
  message,
  note,
  toneOf,
} from "../widgets.js";
import { usageView } from "./node_load.js";

const MOST_CHIPS = 24;
/** The node under the pointer, the one with the focus, and the one that was clicked. */
const chosen = { pointed: "", focused: "", pinned: "" };

/** @param {Cluster} cluster */
export function forecastView(cluster) {
  const name = chosen.pointed || chosen.focused || chosen.pinned;
  const loss = cluster.losses?.[name];
  return card(
    "What happens if a node dies now?",
    link("All nodes", "nodes"),
    h(
      "div.nodes",
      null,
      cluster.nodes.map((node) => nodeView(cluster, node, loss, node.name === name)),
    ),
    h("div.forecast", { "aria-live": "polite" }, forecast(cluster, name)),
  );
}

/** @param {Cluster} cluster @param {string} name */
function forecast({ losses, verdict }, name) {
  if (!name)
    return note("Point at a node, or select it, to see where its guests would go.");
  const loss = losses?.[name];
  if (!loss) {
    const isPending = !losses || verdict === "unknown";
    return note(
      isPending ? "The forecast is being made…" : `There is no forecast for ${name}.`,
    );
  }
  return message(
    loss.holds ? "busy" : "bad",
    loss.sentence,
    loss.notes.map((text) => h("p", null, text)),
  );
}

/** @param {Partial<typeof chosen>} change */
function choose(change) {
  Object.assign(chosen, change);
  redraw();
}

/** @param {Cluster} cluster @param {ClusterNode} node @param {Loss | undefined} loss
 * @param {boolean} isChosen */
function nodeView(cluster, node, loss, isChosen) {
  const { name } = node;
  const isPinned = chosen.pinned === name;
  const select = button(
    name,
    () => choose({ pinned: isPinned ? "" : name, pointed: "", focused: "" }),
    {
      class: "quiet",
      "aria-pressed": String(isPinned),
      "aria-label": `If ${name} dies`,
      onfocus: () => choose({ focused: name, pointed: "" }),
      onblur: () => choose({ focused: "" }),
    },
  );
  const arriving = cluster.guests.filter(
    (guest) => loss?.arrivals[guest.name] === name,
  );
  const own = cluster.guests.filter((guest) => guest.node === name);
  // Not onmouseenter: a card that grows must not put another one under the pointer.
  const props = {
    key: name,
    class: isChosen && loss && "chosen",
    onmousemove: isChosen ? null : () => choose({ pointed: name }),
    onmouseleave: () => choose({ pointed: "" }),
    mount: () => () => choose({ pointed: "", focused: "" }),
  };
  return h(
    "div.node",
    props,
    h("div.head", null, h("h3", null, select), badge(node.state)),
    usageView(node, loss?.added[name]),
    h(
      "ul.chips",
      { "aria-label": `Guests of ${name}` },
      chips(own, (guest) => resident(guest, loss)),
      chips(arriving, (guest) => newcomer(guest, loss)),
    ),
  );
}

/** @param {Guest[]} guests @param {(guest: Guest) => View} show */
function chips(guests, show) {
  const rest = guests.length - MOST_CHIPS;
  return [
    guests
      .slice(0, MOST_CHIPS)
      .map((guest) => h("li", { key: guest.name }, show(guest))),
    rest > 0 && h("li.note", null, `and ${rest} more`),
  ];
}

/** @param {Guest} guest @param {Loss} [loss] */
function resident({ name, state, activity }, loss) {
  const isDown = loss?.down.includes(name);
  const target = loss?.arrivals[name];
  const fate = isDown
    ? ": stays down"
    : target
      ? ` → ${target}`
      : state !== "running" && `: ${activity ?? state}`;
  const tone = isDown ? "bad" : target ? "plain" : toneOf(state);
  return h("a.badge", { class: tone, href: address("guests", name) }, name, fate);
}

/** @param {Guest} guest @param {Loss} [loss] */
function newcomer({ name }, loss) {
  const outage_s = loss?.outage_s[name];
  return h(
    "span.badge.busy.arriving",
    null,
    `+ ${name}`,
    outage_s ? `, ${duration(Math.round(outage_s))}` : "",
  );
}
