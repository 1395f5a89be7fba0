// One command for the selected guests. Those that cannot take it are named, and left out.

import { h } from "../dom.js";
import { counted } from "../text.js";
import { options } from "../vmha.js";
import { message } from "../widgets.js";
import { guestOperations, isTemplate } from "./guest.js";

const MOST_REASONS = 5;

/** @param {Cluster} cluster @param {GuestRow[]} rows */
export function severalOperations(cluster, rows) {
  const guests = rows.map(({ guest, listed }) => ({
    name: guest.name,
    whyNotStarted: listed
      ? isTemplate(listed) && "It is a template."
      : "Its tags were not read, so it may be a template.",
    operations: guestOperations(cluster, guest, listed),
  }));
  /** @param {"start" | "stop" | "restart" | "powerOff" | "backUp" | "move"} kind
   * @param {...string} command @returns {Operation} */
  const forAll = (kind, ...command) => {
    const judged = guests.map(({ name, whyNotStarted, operations }) => ({
      name,
      why: operations[kind].why || (kind === "start" && whyNotStarted),
    }));
    const names = judged.filter(({ why }) => !why).map(({ name }) => name);
    const { verb, consent, isDanger, asksNothing } = guests[0].operations[kind];
    return {
      verb,
      title: `${verb} ${counted(names.length || guests.length, "guest")}`,
      consent,
      isDanger,
      asksNothing,
      // Without a name, `backup create` would mean all guests.
      why: !names.length && `${judged[0].name}: ${judged[0].why}`,
      intro: leftOut(judged.filter(({ why }) => why)),
      words: (values) => [...command, ...names, ...options(values)],
    };
  };
  const choices = cluster.nodes.map(({ name, state }) => ({
    value: name,
    label: name,
    why: state !== "online" && state,
  }));
  return {
    start: forAll("start", "start"),
    stop: forAll("stop", "stop"),
    restart: forAll("restart", "restart"),
    powerOff: forAll("powerOff", "power-off"),
    backUp: forAll("backUp", "backup", "create"),
    move: {
      ...forAll("move", "move"),
      fields: [{ name: "to", label: "To", choices, required: true }],
    },
  };
}

/** @param {{name: string, why: string | false}[]} guests */
function leftOut(guests) {
  if (!guests.length) return null;
  const rest = guests.slice(MOST_REASONS).map(({ name }) => name);
  return message(
    "plain",
    `Left out: ${counted(guests.length, "guest")}`,
    guests
      .slice(0, MOST_REASONS)
      .map(({ name, why }) => h("p", null, `${name}: ${why}`)),
    rest.length > 0 && h("p", null, `Also ${rest.join(", ")}.`),
  );
}
