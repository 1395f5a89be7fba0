// The operations between two sites. Three rules keep a person's consent narrow:
// - Guests are named. --all could include one that the plan has not shown.
// - Only text that the person has typed becomes --confirm-off.
// - Nothing queues, because --yes would also agree to the new plan after the wait.

import { options } from "../vmha.js";
import { message } from "../widgets.js";

/** @param {Replica[]} replicas */
const named = (replicas) =>
  replicas.length === 1 ? replicas[0].guest : `${replicas.length} guests`;

/** @param {string} action @param {Replica[]} replicas @param {...string} flags */
const line = (action, replicas, ...flags) => [
  "site",
  action,
  ...flags,
  "--",
  ...replicas.map(({ guest }) => guest),
];

/** The replicas belong to one pairing.
 * @param {string} action @param {Replica[]} replicas @param {...string} flags */
const pairedLine = (action, replicas, ...flags) =>
  line(action, replicas, `--site=${replicas[0].site}`, "--no-queue", ...flags);

/** The name is asked only after a choice: people type names to confirm out of habit.
 * @param {string} site @returns {Operation["fields"]} */
const confirmation =
  (site) =>
  ({ known, off }) => [
    {
      name: "known",
      kind: "radio",
      label: `Is site ${site} off?`,
      choices: [
        ["", "Let vmha find out", "It refuses unless it has proof."],
        [
          "yes",
          "I have made sure that it is off",
          "Your word replaces the proof (--confirm-off).",
        ],
      ],
    },
    {
      name: "warning",
      label: "",
      when: () => known,
      view: () =>
        message(
          "bad",
          `A dead line looks like a dead site. If ${site} still runs a guest, that guest will run twice.`,
        ),
    },
    {
      name: "off",
      label: "Type the name of the site that is off",
      when: () => known,
      required: true,
      problem: off && off !== site && "That is not the other site's name.",
    },
  ];

/** @param {Replica[]} replicas */
function whyContested(replicas) {
  const contested = replicas.find(({ state }) => state === "contested");
  return contested && `Both sites own ${contested.guest}: give up one copy first.`;
}

/** @param {Replica[]} replicas @returns {Operation} */
export const failover = (replicas) => ({
  verb: "Fail over",
  title: `Fail over ${named(replicas)} to this site`,
  isDanger: true,
  isGrave: true,
  intro: `A guest starts here from its replica, and loses what it has written since the last transfer. If site ${replicas[0].site} works, move it from the page there instead: that loses nothing.`,
  fields: confirmation(replicas[0].site),
  words: ({ off }) =>
    pairedLine("failover", replicas, ...options({ "confirm-off": off })),
});

/** @param {Replica[]} replicas @returns {Operation} */
export const resume = (replicas) => ({
  verb: "Resume",
  title: `Resume ${named(replicas)} at this site`,
  isDanger: true,
  isGrave: true,
  intro: `After this site was off, a guest waits until site ${replicas[0].site} answers that it has not taken it over. Use this if that site cannot answer.`,
  fields: confirmation(replicas[0].site),
  words: ({ off }) => line("resume", replicas, ...options({ "confirm-off": off })),
});

/** It is also the failback. @param {Replica[]} replicas @returns {Operation} */
export const move = (replicas) => ({
  verb: `Move to ${replicas[0].site}`,
  title: `Move ${named(replicas)} to site ${replicas[0].site}`,
  why: whyContested(replicas),
  isGrave: true,
  words: () => pairedLine("move", replicas),
});

/** @param {Replica} replica @returns {Operation} */
export const abortMove = (replica) => ({
  verb: "Undo an interrupted move",
  title: `Undo an interrupted move of ${replica.guest}`,
  isGrave: true,
  words: () => pairedLine("move", [replica], "--abort"),
});

/** @param {string} guest @returns {Operation["fields"]} */
const typedName =
  (guest) =>
  ({ name }) => [
    {
      name: "name",
      label: "Type the guest's name",
      required: true,
      problem: name && name !== guest && `Its name is ${guest}.`,
    },
  ];

/** @param {Replica} replica @returns {Operation} */
export const giveUp = (replica) => ({
  verb: "Give up this site's copy",
  title: `Give up this site's copy of ${replica.guest}`,
  isDanger: true,
  isGrave: true,
  intro: `The guest stops here, and is left to site ${replica.site} without a transfer. Use this if both sites own it, or to withdraw an interrupted failover.`,
  fields: typedName(replica.guest),
  words: () => line("resume", [replica], "--give-up"),
});

/** @param {Replica} replica @returns {Operation} */
export const forget = (replica) => ({
  verb: "Forget the replica",
  title: `Forget the replica of ${replica.guest}`,
  isDanger: true,
  isGrave: true,
  intro:
    "This deletes the record of which site owns the guest, and a replica that is kept here. Set replica: false first. Then forget it at the guest's site, and at once at the other one.",
  fields: typedName(replica.guest),
  words: () => pairedLine("forget", [replica]),
});

/** @param {Replica[]} replicas @returns {Operation} */
export const send = (replicas) => ({
  verb: "Send",
  title: `Send ${named(replicas)} now`,
  why: whyContested(replicas),
  asksNothing: true,
  intro: "The changes travel to the other site while the guest runs.",
  fields: [
    {
      name: "verify",
      kind: "checkbox",
      label: "Compare the whole disks, and repair what differs",
    },
  ],
  words: ({ verify }) => line("send", replicas, ...(verify ? ["--verify"] : [])),
});

/** @param {Replica[]} replicas @returns {Operation} */
export const drill = (replicas) => ({
  verb: "Drill",
  title: `Drill: boot ${named(replicas)} in isolation`,
  asksNothing: true,
  words: () => line("drill", replicas),
});

/** @param {string} text */
const hostsOf = (text) => text.split(/[\s,]+/).filter(Boolean);

/** @type {Operation} */
export const pair = {
  verb: "Pair with a site",
  title: "Pair with a site",
  consent: "Pair",
  intro:
    "Root of this node must be able to log in to the first host with its own ssh key.",
  fields: [
    {
      name: "hosts",
      label: "Hosts of the other site",
      hint: "Such as south1 south2:2222",
      required: true,
    },
    {
      name: "folder",
      label: "Folder for replicas",
      hint: "All nodes here must share it",
      required: true,
    },
    {
      name: "own",
      label: "Hosts of this site",
      hint: "As the other site reaches them. Empty: their names",
    },
    { name: "there", label: "Folder at the other site", hint: "Empty: the same" },
  ],
  words: ({ hosts, folder, there, own }) => [
    "site",
    "pair",
    ...options({ folder, "remote-folder": there }),
    ...hostsOf(own).map((host) => `--own-host=${host}`),
    "--",
    ...hostsOf(hosts),
  ],
};

/** @param {string} site @returns {Operation} */
export const unpair = (site) => ({
  verb: "End the pairing",
  title: `End the pairing with ${site}`,
  isDanger: true,
  isGrave: true,
  words: () => ["site", "forget", `--site=${site}`],
});
