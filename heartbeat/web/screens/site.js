// The replicas of each pairing, in both directions. A dead site takes long to not
// answer, so this node's notes are shown meanwhile: a failover must not wait for that.

import { offer } from "../dialog.js";
import { h } from "../dom.js";
import { list } from "../list.js";
import { cited, manualLink } from "../manual.js";
import { menu } from "../menu.js";
import {
  abortMove,
  drill,
  failover,
  forget,
  giveUp,
  move,
  pair,
  resume,
  send,
  unpair,
} from "../operations/site.js";
import { polled, store } from "../store.js";
import { answered, badge, card, empty, link, message, note } from "../widgets.js";

const EVERY_S = 60;

/** @param {Cluster} cluster */
export function siteScreen(cluster) {
  const asked = polled(EVERY_S, "site", "status");
  /** @type {SiteStatus | undefined} */
  const status = asked.result?.answer;
  const replicas = status && !asked.isOld ? status.replicas : (cluster.replicas ?? []);
  const sites = new Set([
    ...(status?.sites ?? []),
    ...replicas.map(({ site }) => site),
  ]);
  return [
    status?.problems.map((text) => message("bad", cited(text))),
    [...sites].map((site) =>
      pairingView(
        cluster,
        site,
        replicas.filter((replica) => replica.site === site),
      ),
    ),
    answered({ ...asked, working: "Asking both sites…" }, () =>
      sites.size
        ? note(
            "vmha never fails over to another site by itself. To fail over or move guests, select them. See ",
            manualLink("Running guests at the other site", "how-to/site-failover.md"),
            ".",
          )
        : unpairedView(),
    ),
  ];
}

const unpairedView = () =>
  card(
    "Second site",
    null,
    empty(
      "This cluster has no second site.",
      h(
        "p",
        null,
        "A second site keeps bootable copies of your guests, minutes behind. If this site is lost, you start them there. It can be another cluster, or a single server.",
      ),
      offer(pair, { class: "primary" }),
      manualLink("What both sites need", "how-to/second-site.md"),
    ),
  );

/** @param {Cluster} cluster @param {string} site @param {Replica[]} replicas */
function pairingView(cluster, site, replicas) {
  if (!replicas.length) {
    return card(
      `Site ${site}`,
      menu(`Actions of site ${site}`, [pair, unpair(site)]),
      empty(
        "No guest is replicated yet.",
        h(
          "p",
          null,
          "Run vmha edit, name the site under “sites”, and give a guest or its class a “replica”. The first copy begins within a minute.",
        ),
        manualLink("An example", "how-to/second-site.md#choose-the-guests"),
      ),
    );
  }
  const sent = replicas.filter(({ is_here }) => !is_here);
  const kept = replicas.filter(({ is_here }) => is_here);
  return [
    sent.length > 0 &&
      replicasView(cluster, `Guests of this site, with a replica at ${site}`, sent),
    kept.length > 0 &&
      replicasView(cluster, `Guests of ${site}, with a replica here`, kept),
  ];
}

/** The harmless one comes first. @param {Cluster} cluster @param {Replica[]} replicas */
function operationsOf(cluster, replicas) {
  if (replicas[0].is_here) return [drill(replicas), failover(replicas)];
  const allRun = replicas.every((replica) => guestOf(cluster, replica)?.node);
  return [
    send(replicas),
    move(replicas),
    { ...resume(replicas), why: allRun && "Already running here." },
  ];
}

/** @param {Cluster} cluster @param {Replica} replica */
const guestOf = ({ guests }, { guest }) => guests.find(({ name }) => name === guest);

/** @param {Cluster} cluster @param {string} title @param {Replica[]} rows */
function replicasView(cluster, title, rows) {
  return card(
    title,
    null,
    list({
      id: title,
      rows,
      key: ({ guest }) => guest,
      sort: "State",
      empty: "",
      columns: [
        {
          label: "Guest",
          value: ({ guest }) => guest,
          cell: (row) =>
            !row.is_here && guestOf(cluster, row)
              ? link(row.guest, "guests", row.guest)
              : row.guest,
        },
        {
          label: "State",
          value: ({ state }) => Number(state === "current"),
          cell: stateView,
          phone: "bare",
        },
        {
          label: "Lag",
          value: ({ lag_s }) => lag_s,
          cell: ({ labels }) => labels.behind,
          descending: true,
          phone: "bare",
        },
        { label: "Drill", value: ({ labels }) => labels.drilled, phone: "bare" },
        { label: "Actions", cell: (row) => actionsView(cluster, row) },
      ],
      selected: (chosen) =>
        operationsOf(cluster, chosen).map((operation) => offer(operation)),
    }),
  );
}

/** @param {Replica} replica */
function stateView({ state, why, lacks, unsent }) {
  if (store.failure) return badge("unknown");
  return h(
    "div.remarked",
    null,
    badge(state),
    why && note(cited(why)),
    lacks.length > 0 &&
      note(`The replica's site lacks the network ${lacks.join(", ")}.`),
    unsent.length > 0 &&
      note(`Changes that were never sent are in ${unsent.join(", ")}.`),
  );
}

/** @param {Cluster} cluster @param {Replica} replica */
function actionsView(cluster, replica) {
  const [first, ...others] = operationsOf(cluster, [replica]);
  const { guest, is_here, state } = replica;
  return [
    offer(first),
    menu(`Actions of ${guest}`, () => [
      ...others,
      !is_here && !guestOf(cluster, replica)?.node && abortMove(replica),
      "-",
      state !== "current" && giveUp(replica),
      forget(replica),
    ]),
  ];
}
