// Fields that offer what exists: images, storages and networks. Call them while a form
// is drawn. Beside NAME, a picker keeps values of its own as NAME-….

import { h } from "./dom.js";
import { query, store } from "./store.js";
import { size } from "./text.js";
import { download, fileButton, transfersView, upload } from "./upload.js";
import { button, note, select } from "./widgets.js";

const BY_PATH = ":path";
const BY_URL = ":url";
const DESCRIPTION = /\.(ovf|conf)$/i;
/** @type {Record<string, string>} */
export const STORAGE_KINDS = {
  folder: "Shared folder",
  lvm: "LVM",
  rbd: "Ceph",
  mirror: "Mirrored",
};
let transferCount = 0;

/** The choice of an empty value, which says why there may be no others.
 * @param {Query} asked @param {string} text */
const nothing = ({ result }, text) => ({
  value: "",
  label: result ? text : "Reading…",
});

/** @param {Query} asked */
const failureOf = ({ result }) =>
  result && !result.answer && note(`The list could not be read: ${result.text}`);

/** @param {Field} field @param {Choice[]} choices @param {string} value @param {(value: string) => void} choose */
function chooser({ name, required, hint }, choices, value, choose) {
  // A value stays in sight although the list does not have it, yet or any more.
  const isListed = choices.some((choice) => choice.value === value);
  const all = isListed ? choices : [{ value, label: value || "Choose…" }, ...choices];
  const id = `field-${name}`;
  return h(
    "select",
    {
      id,
      required,
      value,
      "aria-describedby": hint && `${id}-hint`,
      oninput: (/** @type {Typed} */ { target }) => choose(target.value),
    },
    all.map(({ value: own, label, hint, why }) =>
      h(
        "option",
        {
          key: own,
          value: own,
          selected: own === value,
          disabled: Boolean(why) && own !== value,
        },
        label,
        (why || hint) && ` (${why || hint})`,
      ),
    ),
  );
}

/** @param {string} label @param {string} value @param {(text: string) => void} take @param {Props} props */
const input = (label, value, take, props) =>
  h("input", {
    "aria-label": label,
    value,
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: "false",
    oninput: (/** @type {Typed} */ { target }) => take(target.value),
    ...props,
  });

/** A choice among others, or a typed path.
 * @param {Field} field @param {Choice[]} choices @param {Values} values @param {SetValues} set @param {View} [beside] */
function choiceOrPath(field, choices, values, set, beside) {
  const { name, label } = field;
  const way = values[`${name}-way`];
  /** @param {string} value */
  const choose = (value) => {
    const isWay = value === BY_PATH || value === BY_URL;
    set({ [name]: isWay ? "" : value, [`${name}-way`]: isWay ? value : "" });
  };
  const path = {
    required: true,
    pattern: "/.*",
    placeholder: "Its whole path, from /",
  };
  return [
    h("div.picker", null, chooser(field, choices, way || values[name], choose), beside),
    way === BY_PATH &&
      input(`${label}: path`, values[name], (text) => set({ [name]: text }), path),
  ];
}

/** Its value is the path of an ISO. @param {Field} field */
export const isoField = (field) => imageField("iso", field);

/** Its value is a path: of an image that exists, an upload or a download.
 * @param {ImageKind} kind @param {Field} given @returns {Field} */
export function imageField(kind, given) {
  const field = { required: true, ...given };
  return { ...field, view: (values, set) => imagePicker(kind, field, values, set) };
}

/** @param {ImageKind} kind @param {Field} field @param {Values} values @param {SetValues} set */
function imagePicker(kind, field, values, set) {
  const { name } = field;
  const asked = query("image", "list");
  /** @type {Partial<ImageList>} */
  const { images = [], folders = [], unknown = [] } = asked.result?.answer ?? {};
  const here = store.cluster?.node ?? "this node";
  const fitting = images.filter((image) => image.kind === kind);
  const choices = [
    nothing(
      asked,
      fitting.length ? "Choose a file or a URL…" : "Upload one, or choose a URL…",
    ),
    ...fitting.map(({ path, name, size_bytes, nodes }) => ({
      value: path,
      label: fitting.filter((other) => other.name === name).length > 1 ? path : name,
      hint: size(size_bytes),
      why: nodes && !nodes.includes(here) && `only on ${nodes.join(", ")}`,
    })),
    { value: BY_URL, label: "Download from a URL…" },
    { value: BY_PATH, label: `Another file on ${here}…` },
  ];
  const storage = values[`${name}-folder`];
  /** @param {(owner: string) => Promise<string>[]} start the last one becomes the value */
  const transfer = async (start) => {
    const owner = values[`${name}-transfer`] || String(++transferCount);
    set({ [name]: "", [`${name}-way`]: "", [`${name}-transfer`]: owner });
    const paths = await Promise.all(start(owner));
    if (paths.every(Boolean))
      set({ [name]: paths[paths.length - 1], [`${name}-way`]: "" });
  };
  /** @param {File[]} files */
  const take = (files) => {
    files.sort(
      (a, b) => Number(DESCRIPTION.test(a.name)) - Number(DESCRIPTION.test(b.name)),
    );
    return transfer((owner) => files.map((file) => upload(file, storage, owner)));
  };
  const fetch = () =>
    transfer((owner) => [
      download(
        values[`${name}-url`].trim(),
        { storage, checksum: values[`${name}-sum`] },
        owner,
      ),
    ]);
  const files = { multiple: kind === "foreign", accept: kind === "iso" ? ".iso" : "" };
  return [
    choiceOrPath(field, choices, values, set, fileButton("Upload…", take, files)),
    values[`${name}-way`] === BY_URL && urlView(name, values, set, fetch),
    !values[name] &&
      folderChooser(folders, storage, (folder) => set({ [`${name}-folder`]: folder })),
    values[`${name}-transfer`] && transfersView(values[`${name}-transfer`]),
    failureOf(asked),
    unknown.map((reason) => note(`Some may be missing: ${reason}.`)),
  ];
}

/** @param {string} name @param {Values} values @param {SetValues} set @param {() => unknown} fetch */
function urlView(name, values, set, fetch) {
  /** @param {KeyboardEvent} event */
  const onkeydown = (event) => {
    if (event.key !== "Enter") return;
    event.preventDefault();
    fetch();
  };
  /** @param {HTMLInputElement} element */
  const mount = (element) => element.setCustomValidity("Select Download first.");
  /** @param {string} label @param {string} key @param {Props} props */
  const own = (label, key, props) =>
    input(
      label,
      values[`${name}-${key}`],
      (text) => set({ [`${name}-${key}`]: text }),
      { onkeydown, ...props },
    );
  return [
    own("URL", "url", { placeholder: "https://…", mount }),
    h(
      "div.picker",
      null,
      own("Checksum", "sum", { placeholder: "SHA-256 or SHA-512 (optional)" }),
      button("Download", fetch),
    ),
  ];
}

/** @param {ImageFolder} folder */
export const roomOf = ({ room_bytes, problem }) =>
  room_bytes === null ? problem : `room for ${size(room_bytes)}`;

/** Where new images go, if there is a choice; "" is the first folder.
 * @param {ImageFolder[]} folders @param {string} value @param {(name: string) => void} choose */
export function folderChooser(folders, value, choose) {
  if (folders.length < 2) return null;
  const choices = folders.map((folder) => [
    folder.name,
    `${folder.name} (${roomOf(folder)})`,
  ]);
  const label = "New files go to";
  return h(
    "div.picker-folder.note",
    null,
    h("span", null, label),
    select(label, choices, value || folders[0].name, choose),
  );
}

/** Its value is for --storage.
 * @param {Field} given @param {string} [emptyText] what no value means, if that is allowed
 * @returns {Field} */
export function storageField(given, emptyText) {
  const asked = query("choices");
  /** @type {StorageChoice[]} */
  const storages = asked.result?.answer?.storages ?? [];
  const usual = emptyText
    ? ""
    : (storages.find(({ is_default }) => is_default)?.name ?? "");
  const field = { required: !emptyText, wide: false, value: usual, ...given };
  const choices = [
    ...(usual
      ? []
      : [emptyText ? { value: "", label: emptyText } : nothing(asked, "Choose…")]),
    ...storages.map(({ name, kind, free_bytes, problem }) => {
      const free = free_bytes === null ? problem : `${size(free_bytes)} free`;
      return {
        value: name,
        label: name,
        hint: kind === "folder" ? free : `${STORAGE_KINDS[kind] ?? kind}, ${free}`,
      };
    }),
    { value: BY_PATH, label: "Another shared folder…" },
  ];
  return {
    ...field,
    view: (values, set) => [
      choiceOrPath(field, choices, values, set),
      failureOf(asked),
    ],
  };
}

/** @param {ListedNetwork} network */
const networkValue = ({ kind, name }) => `${kind}=${name}`;

/** Its value is such as bridge=br0,vlan=20 or network=lan.
 * @param {Field} given @param {string} [emptyText] what no value means, if that is allowed
 * @param {Choice[]} more further choices @returns {Field} */
export function networkField(given, emptyText, more = []) {
  const asked = query("networks");
  /** @type {ListedNetwork[]} */
  const networks = asked.result?.answer?.networks ?? [];
  const usual = emptyText ? null : networks.find(({ is_default }) => is_default);
  const field = {
    required: !emptyText,
    wide: false,
    value: usual ? networkValue(usual) : "",
    ...given,
  };
  const { name, label } = field;
  const choices = [
    ...(usual
      ? []
      : [emptyText ? { value: "", label: emptyText } : nothing(asked, "Choose…")]),
    ...networks
      .filter(({ is_offered }) => is_offered)
      .map((network) => ({
        value: networkValue(network),
        label: network.name,
        hint: network.missing.length
          ? `not on ${network.missing.join(", ")}`
          : network.is_internal && "no port to the outside",
      })),
    ...more,
  ];
  /** @param {Values} values @param {SetValues} set */
  const view = (values, set) => {
    const [chosen, tag = ""] = values[name].split(",vlan=");
    const network = networks.find((network) => networkValue(network) === chosen);
    const used = new Set(network?.cards.flatMap(({ vlan }) => vlan ?? []));
    const list = `field-${name}-vlans`;
    /** @param {string} text */
    const retag = (text) => set({ [name]: text ? `${chosen},vlan=${text}` : chosen });
    const limits = { type: "number", min: 1, max: 4094, placeholder: "none", list };
    return [
      h(
        "div.picker",
        null,
        chooser(field, choices, chosen, (value) => set({ [name]: value })),
        (network?.takes_vlan || tag) && [
          h("span.note", null, "VLAN"),
          input(`${label}: VLAN`, tag, retag, limits),
          h(
            "datalist",
            { id: list },
            [...used].map((value) => h("option", { value })),
          ),
        ],
      ),
      failureOf(asked),
    ];
  };
  return { ...field, view };
}
