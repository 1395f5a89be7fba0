// Links to the manual, which the package installs beside the page.

import { h } from "./dom.js";
import { address } from "./widgets.js";

/** A new tab keeps an open dialog, and what was being read.
 * @param {View} label @param {string} target such as "reference/mirrors.md#states" */
export const manualLink = (label, target) =>
  h("a", { href: `/vmha${manualAddress(target)}`, target: "_blank" }, label);

/** @param {string} target a file below docs/, with or without an anchor */
export function manualAddress(target) {
  const [file, anchor] = target.split("#");
  return address("manual", ...file.split("/"), ...(anchor ? [anchor] : []));
}

/** A sentence of vmha, with a link for each page that it cites. @param {string} text */
export const cited = (text) =>
  text
    .split(/(?<![\w/])docs\/([\w-]+\/[\w-]+\.md(?:#[\w-]+)?)/)
    .map((part, at) => (at % 2 ? manualLink(`docs/${part}`, part) : part));
