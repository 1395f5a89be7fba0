// New guests: from an image, an ISO, a template or another platform.

import { h } from "../dom.js";
import { manualLink } from "../manual.js";
import { imageField, networkField, storageField } from "../pickers.js";
import { query, store } from "../store.js";
import { mib } from "../text.js";
import { options } from "../vmha.js";
import { address } from "../widgets.js";

const HARDWARE = { section: "Hardware" };
const FIRST_BOOT = { section: "First boot (cloud-init)" };
const MORE = { section: "Placement and more", folded: true };
const CARDS = ["Network", "Second network", "Third network", "Fourth network"];
const NO_NETWORK = { value: "none", label: "No network" };

/** @param {string} text @param {RegExp} separator */
const parts = (text, separator) =>
  text
    .split(separator)
    .map((part) => part.trim())
    .filter(Boolean);

/** @param {Values} values */
const namesOf = ({ source, name }) =>
  source === "template" ? parts(name, /[\s,]/) : [name.trim()];

/** @param {string} source image, iso, template, or from for an import
 * @param {string} [file] the path or the template to begin with @returns {Operation} */
export function createFrom(source, file = "") {
  return {
    verb: "Create",
    title: "Create a guest",
    fields: (values) => [
      nameField(values),
      values.source !== "template" && { name: "description", label: "Description" },
      sourceField(source),
      ...originFields(values, values.source === source ? file : ""),
      ...hardwareFields(values),
      ...firstBootFields(values),
      ...(values.source === "template" ? [] : moreFields(values)),
    ],
    words: (values) =>
      values.source === "template" ? cloneWords(values) : createWords(values),
    next(values) {
      const [name, ...others] = namesOf(values);
      return (
        !others.length &&
        h("a.button.primary", { href: address("guests", name) }, `Open ${name}`)
      );
    },
  };
}

export const create = createFrom("image");
export const importGuest = {
  ...createFrom("from"),
  verb: "Import",
  title: "Import a guest",
};

/** @param {Values} values @returns {Field} */
function nameField(values) {
  const names = namesOf(values);
  const taken = store.cluster?.guests.find(({ name }) => names.includes(name));
  return {
    name: "name",
    label: "Name",
    required: true,
    wide: values.source === "template",
    placeholder: values.source === "template" ? "One or several, as web1 web2" : "",
    problem: names.some((name) => name.startsWith("-"))
      ? "A name cannot begin with a hyphen."
      : taken && `${taken.name} exists already.`,
  };
}

const stoppedGuests = () =>
  store.cluster?.guests.filter(({ state }) => state === "stopped") ?? [];

/** @returns {ListedGuest[]} */
const listedGuests = () => query("list").result?.answer?.guests ?? [];

/** @param {string} value @returns {Field} */
const sourceField = (value) => ({
  name: "source",
  label: "Source",
  kind: "cards",
  value,
  choices: [
    ["image", "Cloud image", "Boots at once"],
    ["iso", "Installer", "An ISO file"],
    {
      value: "template",
      label: "Template",
      hint: "A stopped guest",
      why: !stoppedGuests().length && "No guest is stopped",
    },
    ["from", "Import", "A foreign guest"],
  ],
});

/** @param {Values} values @param {string} value @returns {Field[]} */
function originFields(values, value) {
  const { source, from } = values;
  if (source === "template") return [templateField(value)];
  if (source === "iso")
    return [
      imageField("iso", { name: "iso", label: "ISO", value }),
      systemField(values),
    ];
  if (source !== "from")
    return [imageField("image", { name: "image", label: "Image", value })];
  const hint = [
    "From VMware or Hyper-V: an .ova, .vmdk or .vhdx, or the path of a .vmx. From Proxmox VE: its .conf together with its disks. Shut the original down, and ",
    manualLink("prepare it", "how-to/bringing-guests.md#prepare-the-guest"),
    ".",
  ];
  return [
    imageField("foreign", { name: "from", label: "Exported guest", value, hint }),
    {
      name: "convert",
      label: "Give it virtio drivers",
      kind: "checkbox",
      value: "yes",
      hint: "Needs virt-v2v. Without this, the disks are copied as they are.",
      when: () => !isOfProxmox(from),
    },
  ];
}

/** @param {Values} values @returns {Field} */
function systemField({ source, os }) {
  const others =
    source === "image"
      ? [["", "Linux or other"]]
      : [
          ["", "Automatic"],
          ["linux", "Linux or other"],
        ];
  return {
    name: "os",
    label: "Operating system",
    wide: source === "iso",
    choices: [...others, ["windows", "Windows"]],
    hint:
      os === "windows" &&
      source !== "from" &&
      "With Secure Boot, a TPM, and devices that need no extra drivers",
  };
}

/** @param {string} path */
const isOfProxmox = (path) => path.toLowerCase().endsWith(".conf");

/** Guests with the tag "template" come first. @param {string} value @returns {Field} */
function templateField(value) {
  const listed = new Map(listedGuests().map((guest) => [guest.name, guest]));
  /** @param {Guest} guest */
  const rank = ({ name }) => Number(!listed.get(name)?.tags?.includes("template"));
  const choices = stoppedGuests()
    .sort((a, b) => rank(a) - rank(b))
    .map(({ name }) => ({
      value: name,
      label: name,
      hint: listed.get(name)?.description?.slice(0, 60),
    }));
  return {
    name: "template",
    label: "Template",
    required: true,
    wide: true,
    value,
    choices: [["", "Choose…"], ...choices],
  };
}

/** An empty size is left to vmha, which knows the source.
 * @param {Values} values @returns {(Field | Absent)[]} */
function hardwareFields(values) {
  const { source, os } = values;
  const isCopy = source === "template" || source === "from";
  const same = "As the original";
  /** In GiB. @param {string} linux @param {string} windows */
  const sized = (linux, windows) => {
    if (isCopy) return { placeholder: same };
    if (!os && source === "iso")
      return { placeholder: `${linux}, for Windows ${windows}` };
    return { value: `${os === "windows" ? windows : linux}G` };
  };
  /** @type {Field[]} */
  const sizes = [
    {
      name: "cpu",
      label: "Processors",
      kind: "number",
      min: 1,
      value: isCopy ? "" : "2",
      placeholder: isCopy ? same : "2",
      ...HARDWARE,
    },
    {
      name: "memory",
      label: "Memory",
      kind: "size",
      ...sized("2", "4"),
      ...HARDWARE,
    },
  ];
  const storage = { name: "storage", label: "Storage", ...HARDWARE };
  if (source === "template") return [...sizes, storageField(storage, same)];
  return [
    ...sizes,
    {
      name: "disk",
      label: "Disk",
      kind: "size",
      ...(source === "image" ? { placeholder: "As the image" } : sized("20", "64")),
      ...HARDWARE,
    },
    storageField(storage),
    ...cardFields(values),
  ];
}

/** Each chosen network brings the field for the next one. @param {Values} values */
function cardFields(values) {
  const isImport = values.source === "from";
  const chosen = networksOf(values).filter((network) => network !== NO_NETWORK.value);
  return CARDS.slice(0, chosen.length + 1).map((label, at) => {
    const field = { name: `network${at}`, label, ...HARDWARE };
    if (at > 0) return networkField(field, isImport ? "As the original" : "None");
    return networkField(field, isImport ? "As the original" : "", [NO_NETWORK]);
  });
}

/** @param {Values} values */
function networksOf(values) {
  const all = [...CARDS.map((_, at) => values[`network${at}`]), ""];
  return all.slice(0, all[0] === NO_NETWORK.value ? 1 : all.indexOf(""));
}

/** @param {Values} values @returns {(Field | Absent)[]} */
function firstBootFields({ source, key, addressing, network0 }) {
  const isClone = source === "template";
  if (!isClone && source !== "image") return [];
  const ifStatic = { when: () => addressing === "static", ...FIRST_BOOT };
  const dynamic = isClone
    ? [
        ["", "As the original"],
        ["dhcp", "DHCP"],
      ]
    : [["", "DHCP"]];
  // Whatever is sent goes onto a command line, so a secret must be kept back here.
  const isPublic =
    /(ssh|ecdsa|sk)-\S+\s+AAAA|SSH2 PUBLIC KEY/.test(key) &&
    !/PRIVATE KEY|Private-Lines/.test(key);
  return [
    !isClone && {
      name: "key",
      label: "SSH public key",
      kind: "lines",
      placeholder: "ssh-ed25519 AAAA…",
      hint: "For the image's user, such as debian; one key on each line",
      problem:
        key.trim() &&
        !isPublic &&
        "This is not a public key. Paste a file such as id_ed25519.pub.",
      ...FIRST_BOOT,
    },
    {
      name: "addressing",
      label: "Address",
      choices: [...dynamic, ["static", "Static"]],
      when: () => isClone || network0 !== NO_NETWORK.value,
      ...FIRST_BOOT,
    },
    {
      name: "address",
      label: "IP address and prefix",
      placeholder: "192.0.2.7/24",
      required: true,
      ...ifStatic,
    },
    { name: "gateway", label: "Gateway", ...ifStatic },
    { name: "dns", label: "Name servers", ...ifStatic },
    isClone && {
      name: "connect",
      label: "Plug its network cables in",
      kind: "checkbox",
      hint: "Only if DHCP or cloud-init gives it another address than the template's",
      ...FIRST_BOOT,
    },
  ];
}

/** @param {Values} values @returns {(Field | Absent)[]} */
function moreFields(values) {
  /** @type {Partial<NewGuestChoices>} */
  const { classes, host_groups = {} } = query("choices").result?.answer ?? {};
  const groups = Object.keys(host_groups);
  const allowed = host_groups[values.group];
  const nodes = (store.cluster?.nodes ?? [])
    .filter(({ name }) => allowed?.includes(name) ?? true)
    .map(({ name, state, memory_mib, memory_used_mib }) => {
      const room =
        memory_mib && `${mib(Math.max(memory_mib - memory_used_mib, 0))} not allotted`;
      return {
        value: name,
        label: name,
        hint: state === "online" ? room || "" : state,
      };
    });
  /** @param {string} first @param {string[]} names */
  const among = (first, names) => [["", first], ...names.map((name) => [name, name])];
  return [
    {
      name: "node",
      label: "Preferred node",
      choices: [["", "Any"], ...nodes],
      ...MORE,
    },
    {
      name: "group",
      label: "Host group",
      choices: among("Automatic", groups),
      when: () => groups.length,
      ...MORE,
    },
    {
      name: "class",
      label: "Class",
      choices: classes ? among("None", classes) : undefined,
      when: () => classes?.length !== 0,
      ...MORE,
    },
    values.source !== "iso" && { ...systemField(values), ...MORE },
    {
      name: "firmware",
      label: "Firmware",
      choices: [
        ["", "Automatic"],
        ["bios", "BIOS"],
        ["uefi", "UEFI"],
        ["secure-boot", "UEFI with Secure Boot"],
      ],
      ...MORE,
    },
    {
      name: "tpm",
      label: "TPM",
      choices: [
        ["", "Automatic"],
        ["yes", "Yes"],
        ["no", "No"],
      ],
      ...MORE,
    },
    {
      name: "answers",
      label: "Service to watch",
      placeholder: "Such as tcp/443",
      ...MORE,
    },
    {
      name: "map",
      label: "Disks in other places",
      kind: "lines",
      rows: 2,
      hint: "One on each line, as scsi0=/mnt/pve/vm-100-disk-0.raw or scsi1=none",
      when: () => values.source === "from",
      ...MORE,
    },
    { name: "stopped", label: "Do not start it", kind: "checkbox", ...MORE },
  ];
}

/** @param {Values} values */
const addressWords = ({ addressing, address, gateway, dns }) =>
  options({
    address: addressing === "static" ? address.trim() : addressing,
    gateway: gateway.trim(),
    dns: parts(dns, /[\s,]/).join(","),
  });

/** @param {Values} values */
function createWords(values) {
  const {
    source,
    description,
    os,
    cpu,
    memory,
    disk,
    storage,
    node,
    firmware,
    tpm,
    answers,
  } = values;
  const words = [
    "create",
    ...namesOf(values),
    ...options({
      [source]: values[source],
      description,
      os,
      cpu,
      memory,
      disk,
      storage,
    }),
    ...networksOf(values).flatMap((network) => options({ network })),
    ...options({
      node,
      "host-group": values.group,
      class: values.class,
      firmware,
      tpm,
      answers,
    }),
    ...parts(values.map, /\n/).flatMap((map) => options({ map })),
  ];
  if (source === "image")
    words.push(
      ...addressWords(values),
      ...options({ "ssh-key-text": values.key.trim() }),
    );
  if (source === "from" && !values.convert && !isOfProxmox(values.from))
    words.push("--no-convert");
  if (values.stopped) words.push("--no-start");
  return words;
}

/** @param {Values} values */
function cloneWords(values) {
  const { template, cpu, memory, storage, connect } = values;
  return [
    "clone",
    template,
    ...namesOf(values),
    ...options({ cpu, memory, storage }),
    ...addressWords(values),
    ...(connect ? ["--connect"] : []),
  ];
}
