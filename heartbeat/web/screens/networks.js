// The bridges and libvirt's networks on each node, their VLANs, and the guests' cards.

import { h } from "../dom.js";
import { list } from "../list.js";
import { manualLink } from "../manual.js";
import { polled } from "../store.js";
import { answered, badge, card, gaps, link, message, note } from "../widgets.js";

const READ_EVERY_S = 120; // the cluster does not announce the state of a port
/** @type {Record<string, string>} */
const KINDS = {
  bridge: "Bridge",
  network: "Network of libvirt",
  direct: "Host's card (macvtap)",
};

export function networksScreen() {
  const asked = polled(READ_EVERY_S, "networks");
  return [
    card("Networks", null, answered(asked, networksView)),
    asked.result?.answer &&
      card("Guests' cards", null, answered({ ...asked, notices: [] }, cardsView)),
  ];
}

/** @param {NetworkList} answer */
function networksView({ networks, unknown }) {
  const silent = Object.keys(unknown);
  return [
    gaps("The networks of some nodes are unknown", unknown),
    list({
      id: "networks",
      rows: networks,
      key: ({ kind, name }) => `${kind} ${name}`,
      empty: "No network for guests was found.",
      columns: [
        { label: "Name", value: ({ name }) => name, cell: titleView },
        {
          label: "Nodes and ports",
          cell: (network) => nodesView(network, silent),
          phone: "bare",
        },
        {
          label: "VLANs",
          cell: ({ cards }) =>
            [...new Set(cards.flatMap(({ vlan }) => vlan ?? []))]
              .sort((a, b) => a - b)
              .join(", "),
        },
        { label: "Cards", value: ({ cards }) => cards.length, descending: true },
      ],
    }),
    note(
      "A ",
      manualLink("VLAN", "how-to/vlans.md"),
      " needs no set-up on the nodes: give its tag to a guest's card. A ",
      manualLink("new bridge", "how-to/bridge.md"),
      " is made while its node is out of the cluster.",
    ),
  ];
}

/** @param {ListedNetwork} network */
const titleView = ({ name, kind, is_default, is_internal }) => [
  h("span.lead", null, name),
  is_default && [" ", badge("for new guests", "plain")],
  note(KINDS[kind] ?? kind, is_internal && ", no port to the outside"),
];

/** Nodes that are alike share a line. @param {ListedNetwork} network @param {string[]} silent */
function nodesView({ nodes, missing, cards }, silent) {
  /** @type {Map<string, string[]>} */
  const alike = new Map();
  for (const [node, ports] of Object.entries(nodes)) {
    const key = JSON.stringify(ports);
    alike.set(key, [...(alike.get(key) ?? []), node]);
  }
  /** @param {string[]} names @param {View} state */
  const line = (names, state) =>
    names.length > 0 && h("li", null, names.join(", "), " ", state);
  return h(
    "ul.network-nodes",
    null,
    [...alike.values()].map((names) =>
      line(names, Object.entries(nodes[names[0]]).map(portView)),
    ),
    line(missing, badge("missing", cards.length ? "warning" : "plain")),
    line(silent, badge("unknown", "plain")),
  );
}

/** @param {[string, string]} port its name, and its operstate in Linux */
function portView([name, state]) {
  if (state.endsWith("down")) return h("span.badge.bad", null, `${name} down`);
  return h(
    "span.badge",
    { class: state === "up" ? "good" : "plain" },
    `${name} ${state}`,
  );
}

/** @param {NetworkList} answer */
function cardsView({ networks, unread }) {
  const rows = networks.flatMap(({ kind, name, cards }) =>
    cards.map((card, at) => ({ ...card, network: name, key: `${kind} ${name} ${at}` })),
  );
  return [
    unread.length > 0 &&
      message("warning", `The cards of ${unread.join(", ")} could not be read.`),
    list({
      id: "network cards",
      rows,
      key: ({ key }) => key,
      empty: "No card of a guest was found.",
      filters: [
        { label: "Network", all: "All networks", of: ({ network }) => network },
        {
          label: "VLAN",
          all: "All VLANs",
          of: ({ vlan }) => (vlan ? `VLAN ${vlan}` : "untagged"),
        },
      ],
      columns: [
        {
          label: "Guest",
          value: ({ guest }) => guest,
          cell: ({ guest, is_connected }) => [
            link(guest, "guests", guest),
            !is_connected && [" ", badge("unplugged")],
          ],
        },
        { label: "Network", value: ({ network }) => network, phone: "bare" },
        { label: "VLAN", value: ({ vlan }) => vlan },
        {
          label: "MAC address",
          value: ({ mac }) => mac,
          cell: ({ mac }) => h("code", null, mac),
          phone: "bare",
        },
        { label: "Model", value: ({ model }) => model, phone: "hidden" },
      ],
    }),
  ];
}
