// A page of the manual. It needs neither the internet nor a running cluster.

import { h } from "../dom.js";
import { manualAddress } from "../manual.js";
import { markdown } from "../markdown.js";
import { redraw } from "../store.js";
import { link, message, waiting } from "../widgets.js";

const CONTENTS = "README.md";
const PLACE = /^((?:[\w-]+\/)?[\w.-]+\.md)(?:\/([\w-]+))?$/;
const ROOT = new URL("manual/", location.href).href;
/** The page that was asked for last. @type {{file: string, view: View}} */
let shown = { file: "", view: null };

export function manualScreen() {
  const place = cockpit.location.path.slice(1).join("/") || CONTENTS;
  const [, file, anchor] = PLACE.exec(place) ?? [];
  if (!file) return missing(place);
  if (shown.file !== file) read(file);
  if (!shown.view) return waiting("Reading…");
  const mount = () => void document.getElementById(anchor)?.scrollIntoView();
  return h(
    "article.card.manual",
    { key: place, mount },
    file !== CONTENTS && h("p", null, link("Contents of the manual", "manual")),
    shown.view,
  );
}

/** @param {string} file */
const missing = (file) =>
  message(
    "warning",
    `The manual's page ${file} cannot be read.`,
    link("Contents", "manual"),
  );

/** @param {string} file */
async function read(file) {
  shown = { file, view: null };
  const page = shown;
  const text = await fetch(ROOT + file)
    .then((response) => (response.ok ? response.text() : ""))
    .catch(() => "");
  page.view = text ? markdown(text, linker(file)) : missing(file);
  redraw();
}

/** The source code is not installed here, so a link to it is only its label.
 * @param {string} file @returns {import("../markdown.js").Linker} */
const linker = (file) => (target, label, isImage) => {
  const { href } = new URL(target, ROOT + file);
  if (href.startsWith(ROOT)) {
    if (isImage) return h("img", { src: href, alt: label });
    if (!/\.md(#|$)/.test(href)) return label;
    return h("a", { href: manualAddress(href.slice(ROOT.length)) }, label);
  }
  if (!/^https?:/.test(target)) return label;
  return h("a", { href, target: "_blank", rel: "noreferrer" }, label);
};
