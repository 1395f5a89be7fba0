// The operations on images that run as tasks. An upload needs the tab: see upload.js.

import { roomOf } from "../pickers.js";
import { urlProblem } from "../upload.js";
import { options } from "../vmha.js";

/** @param {ImageFolder[]} folders @param {string} chosen @returns {Operation} */
export const downloadImage = (folders, chosen) => ({
  verb: "Download",
  title: "Download from a URL",
  intro: "The node downloads the file, also after you have closed this tab.",
  asksNothing: true,
  fields: ({ url }) => [
    {
      name: "url",
      label: "URL",
      placeholder: "https://…",
      required: true,
      wide: true,
      problem: url && urlProblem(url.trim()),
    },
    {
      name: "checksum",
      label: "Checksum",
      wide: true,
      hint: "The publisher's SHA-256 or SHA-512. With it, a changed file is not kept.",
    },
    { name: "name", label: "File name", placeholder: "As in the URL" },
    folders.length > 0 && {
      name: "storage",
      label: "Storage",
      value: chosen,
      choices: folders.map((folder) => [folder.name, folder.name, roomOf(folder)]),
    },
  ],
  words: ({ url, checksum, name, storage }) => [
    "image",
    "add",
    url.trim(),
    ...options({ checksum, name, storage }),
  ],
});

/** @param {ListedImage} image @returns {Operation} */
export const deleteImage = ({ name, path, guests, is_added }) => ({
  verb: "Delete",
  title: `Delete ${name}`,
  isDanger: true,
  why: is_added
    ? guests.length > 0 && `${guests[0]} uses it.`
    : "It was not added through vmha.",
  words: () => ["image", "delete", path],
});
