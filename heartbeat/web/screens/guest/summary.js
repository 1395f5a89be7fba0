// The first tab: a guest's screen or serial console, and the main facts beside it.

import { offer } from "../../dialog.js";
import { h } from "../../dom.js";
import { loadNow } from "../../graphs.js";
import { editTags, isTemplate, obstaclesOf } from "../../operations/guest.js";
import { describe, editSize, plugAll } from "../../operations/hardware.js";
import { redraw } from "../../store.js";
import { duration, mib, moment, size } from "../../text.js";
import {
  ago,
  answered,
  badge,
  button,
  card,
  empty,
  link,
  message,
  meter,
  note,
  select,
} from "../../widgets.js";
import { facts } from "./facts.js";
import { serialView } from "./serial.js";
import { vncView } from "./vnc.js";

const CONSOLES = [
  ["", "Screen"],
  ["serial", "Serial console"],
];
/** Only one session can have a serial console, so it is opened only on request. */
let isSerial = false;

/** @param {GuestPage} page */
export function summaryTab(page) {
  const { guest, reading } = page;
  const mount = () => () => (isSerial = false);
  return h(
    "div.guest-summary",
    { mount },
    h(
      "section.card",
      { "aria-label": "Console" },
      guest.node ? consoleView(page) : absentView(page),
    ),
    card(
      "Summary",
      null,
      guest.node && guest.state !== "running" && message("warning", guest.why),
      loadView(guest),
      stateFacts(page),
      answered(reading, () => page.shown && shownFacts(page.shown)),
      h(
        "details.note",
        null,
        h("summary", null, "Details"),
        guest.node ? `Why on ${guest.node}: ` : "Why: ",
        guest.why,
      ),
    ),
  );
}

/** @param {string} kind */
function choose(kind) {
  isSerial = Boolean(kind);
  redraw();
}

/** @param {GuestPage} page */
function consoleView({ guest, shown }) {
  const hasSerial = shown?.has_serial !== false;
  const chooser = hasSerial
    ? select("Kind of console", CONSOLES, isSerial ? "serial" : "", choose)
    : h("h2", null, "Screen");
  if (isSerial && hasSerial) return serialView(guest, chooser);
  if (shown?.has_screen !== false) return vncView(guest, chooser);
  return empty(
    `${guest.name} has no screen.`,
    hasSerial
      ? button("Open the serial console", () => choose("serial"))
      : note("It has no serial console either."),
  );
}

/** @param {GuestPage} page */
function absentView({ guest, shown }) {
  const { name, state, why } = guest;
  if (state !== "stopped")
    return empty(`No node can show ${name} now.`, h("p", null, why));
  const usual = isTemplate(shown)
    ? "It is a template: clone it to make new guests."
    : "Its screen appears here when it starts.";
  return empty(
    `${name} is stopped.`,
    h("p", null, obstaclesOf(guest, shown).start ?? usual),
  );
}

/** @param {Guest} guest */
function loadView({ name, node }) {
  if (!node) return null;
  const { guests, isRead } = loadNow();
  const load = guests[name];
  const absent = isRead ? undefined : "…";
  return [
    meter({
      label: "Processor",
      value: load?.cpu_percent ?? null,
      max: 100,
      text: absent,
    }),
    meter({
      label: "Memory held on its node",
      value: load?.memory_bytes ?? null,
      max: load?.memory_total_bytes ?? null,
      text: load?.memory_bytes ? size(load.memory_bytes) : absent,
    }),
    load?.uptime_s != null && note(`On ${load.node} for ${duration(load.uptime_s)}`),
  ];
}

/** @param {GuestPage} page */
function stateFacts({ cluster: { services, mirrors, replicas }, guest: { name } }) {
  /** @param {{guest: string}} entry */
  const isOwn = ({ guest }) => guest === name;
  const service = services?.find(isOwn);
  const mirror = mirrors?.find(isOwn);
  const replica = replicas?.find(isOwn);
  return facts([
    [
      "Service",
      service && [
        service.answers,
        " ",
        badge(service.state),
        service.since_s && note(`since ${moment(service.since_s)}`),
        note(service.why),
      ],
    ],
    [
      "Mirror",
      mirror && [
        link(mirror.label, "mirrors"),
        " ",
        !mirror.protected && badge("not protected"),
      ],
    ],
    [
      "Replica",
      replica && [
        link(replica.labels.place, "site"),
        " ",
        badge(replica.state),
        note(`${replica.labels.behind}, ${replica.labels.drilled}`),
      ],
    ],
  ]);
}

/** @param {ShownGuest} guest */
function shownFacts(guest) {
  const { name, cpu, addresses, tags, description, backup, backup_at_s, problem } =
    guest;
  const memory_mib = guest.hardware?.current_memory_mib ?? guest.memory_mib;
  const newest = backup_at_s ? ago(backup_at_s) : "Backups";
  return [
    problem && message("warning", problem),
    Boolean(guest.unplugged?.length) &&
      message(
        "warning",
        h("span.head", null, "A cable is unplugged.", offer(plugAll(guest))),
      ),
    facts([
      ["Lockstep", guest.lockstep?.label],
      [
        "Size",
        [
          cpu && memory_mib ? `${cpu} CPU, ${mib(memory_mib)}` : "unknown",
          Boolean(guest.next_start?.length) &&
            note(link("Changes at its next start", "guests", name, "hardware")),
        ],
        editSize(guest),
      ],
      ["Addresses", addresses?.join(", ") ?? "unknown"],
      [
        "Last backup",
        [
          link(backup === "off" ? "Not set up" : newest, "guests", name, "backups"),
          " ",
          !["ok", "off"].includes(backup) && badge(backup),
        ],
      ],
      [
        "Tags",
        tags.length > 0 && tags.map((tag) => [h("span.tag", null, tag), " "]),
        { ...editTags(guest), verb: "Edit" },
      ],
      ["Title", guest.title],
      [
        "Description",
        description !== "" && h("p.lines", null, description ?? "unknown"),
        description !== null && describe(guest),
      ],
    ]),
  ];
}
