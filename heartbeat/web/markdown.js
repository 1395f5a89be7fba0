// The Markdown that the manual uses, as a view. HTML in it stays text.
// A test compares every page with markdown-it.

import { h } from "./dom.js";

/** @typedef {(target: string, label: View, isImage: boolean) => View} Linker */

const ITEM = /^(?:[-*]|(\d+)\.) +/;
const HEADING = /^(#{1,5}) +(.*)/;
const ENDS_PARAGRAPH = /^(?:\s*$|```|#{1,5} |\||[-*] |1\. |<!--)/;
const INLINE = new RegExp(
  [
    /\\(?<escaped>[!-/:-@[-`{-~])/,
    /(?<ticks>`+)(?<code>.+?)\k<ticks>/,
    /(?<image>!?)\[(?<label>(?:`[^`]*`|[^[\]`])*)\]\((?<target>[^)\s]+)\)/,
    /\*\*(?<strong>\S.*?)\*\*/,
    /\*(?!\s)(?<emphasis>(?:\\.|[^*\\])+)(?<!\s)\*/,
  ]
    .map(({ source }) => source)
    .join("|"),
  "g",
);

/** @param {string} text @param {Linker} linker */
export const markdown = (text, linker) => blocks(text.split("\n"), linker);

/** Remove the first lines for which a test holds, and return them.
 * @param {string[]} lines @param {(line: string, at: number) => boolean} holds */
function take(lines, holds) {
  const end = lines.findIndex((line, at) => !holds(line, at));
  return lines.splice(0, end < 0 ? lines.length : end);
}

/** @param {string[]} lines @param {Linker} linker @returns {View[]} */
function blocks(lines, linker) {
  const views = [];
  while (lines.length) {
    if (/^\s*$|^<!--.*-->$/.test(lines[0])) lines.shift();
    else views.push(block(lines, linker));
  }
  return views;
}

/** @param {string[]} lines it takes its own @param {Linker} linker */
function block(lines, linker) {
  const [first] = lines;
  const [, marks, title] = HEADING.exec(first) ?? [];
  if (marks) {
    lines.shift();
    const id = title
      .toLowerCase()
      .replace(/[^\w -]/g, "")
      .replaceAll(" ", "-");
    return h(`h${marks.length + 1}`, { id }, inline(title, linker));
  }
  if (first.startsWith("```")) {
    const code = take(lines, (line, at) => at === 0 || !line.startsWith("```"));
    lines.shift();
    return h("pre", { tabindex: 0 }, code.slice(1).join("\n"));
  }
  if (first.startsWith("    ")) {
    const code = take(lines, (line) => line.startsWith("    "));
    return h("pre", { tabindex: 0 }, code.map((line) => line.slice(4)).join("\n"));
  }
  if (first.startsWith("|")) return table(lines, linker);
  if (ITEM.test(first)) return list(lines, linker);
  const text = take(lines, (line, at) => at === 0 || !ENDS_PARAGRAPH.test(line));
  return h("p", null, inline(text.map((line) => line.trim()).join(" "), linker));
}

/** @param {string[]} lines @param {Linker} linker */
function table(lines, linker) {
  /** @param {string} tag @param {string} line */
  const row = (tag, line) => {
    const cells = line.split(/(?<!\\)\|/).slice(1, -1);
    const texts = cells.map((cell) => cell.trim().replaceAll("\\|", "|"));
    return h(
      "tr",
      null,
      texts.map((text) => h(tag, null, inline(text, linker))),
    );
  };
  const [head, , ...body] = take(lines, (line) => line.startsWith("|"));
  const parts = [
    h("thead", null, row("th", head)),
    h(
      "tbody",
      null,
      body.map((line) => row("td", line)),
    ),
  ];
  return h("div.scrolls", { tabindex: 0 }, h("table", null, parts));
}

/** @param {string[]} lines @param {Linker} linker */
function list(lines, linker) {
  const start = ITEM.exec(lines[0])?.[1];
  const items = [];
  while (lines.length) {
    const [marker, number] = ITEM.exec(lines[0]) ?? [];
    if (!marker || Boolean(number) !== Boolean(start)) break;
    const indent = new RegExp(`^ {1,${marker.length}}`);
    const [first, ...rest] = take(lines, (line, at) => at === 0 || !/^\S/.test(line));
    const own = rest.map((line) => line.replace(indent, ""));
    items.push(h("li", null, blocks([first.slice(marker.length), ...own], linker)));
  }
  return h(start ? "ol" : "ul", { start }, items);
}

/** @param {string} text @param {Linker} linker @returns {View[]} */
function inline(text, linker) {
  /** @type {View[]} */
  const views = [];
  let end = 0;
  for (const match of text.matchAll(INLINE)) {
    views.push(text.slice(end, match.index), span(match.groups ?? {}, linker));
    end = match.index + match[0].length;
  }
  return [...views, text.slice(end)];
}

/** @param {Record<string, string>} groups @param {Linker} linker @returns {View} */
function span({ escaped, code, image, label, target, strong, emphasis }, linker) {
  if (code) return h("code", null, code);
  if (image) return linker(target, label, true);
  if (target) return linker(target, inline(label, linker), false);
  if (strong) return h("strong", null, inline(strong, linker));
  if (emphasis) return h("em", null, inline(emphasis, linker));
  return escaped;
}
