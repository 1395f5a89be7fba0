// The form of an operation. Every value is a string, and vmha judges it in the dry run.
// A field that nobody has touched follows its default, which may depend on others.

import { h } from "./dom.js";
import { redraw } from "./store.js";

const UNITS = { K: "KiB", M: "MiB", G: "GiB", T: "TiB" };
const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
const ATTRIBUTES = /** @type {const} */ ([
  "required",
  "disabled",
  "placeholder",
  "pattern",
  "inputmode",
  "min",
  "max",
  "step",
]);
const WIDE = ["cards", "radio", "checkbox", "lines"];
const LONGEST_CHAIN = 8; // of defaults that depend on each other

/** @returns {Form} */
export const emptyForm = () => ({ entered: Object.create(null), units: new Map() });

/** The fields that are shown now, and their values.
 * @param {Operation} operation @param {Form} form */
export function filledIn({ fields: declared = [] }, { entered }) {
  let values = emptyIfMissing({ ...entered });
  /** @type {Field[]} */
  let fields = [];
  for (let round = 0; round < LONGEST_CHAIN; round++) {
    const before = values;
    const all = (Array.isArray(declared) ? declared : declared(before)).flatMap(
      (field) => field || [],
    );
    fields = all.filter((field) => field.when?.(before) ?? true);
    values = emptyIfMissing({ ...entered });
    for (const field of all) values[field.name] = "";
    for (const field of fields)
      values[field.name] = valueOf(field, entered[field.name]);
    if (JSON.stringify(values) === JSON.stringify(before)) break;
  }
  return { fields, values };
}

/** @param {Values} values @returns {Values} */
const emptyIfMissing = (values) =>
  new Proxy(values, { get: (known, name) => Reflect.get(known, name) ?? "" });

/** @param {Field} field @param {string | undefined} entered */
function valueOf(field, entered) {
  if (!field.choices) return entered ?? field.value ?? "";
  const possible = choicesOf(field)
    .filter(({ why }) => !why)
    .map(({ value }) => value);
  const wanted = [entered, field.value].find(
    (value) => value !== undefined && possible.includes(value),
  );
  return wanted ?? possible[0] ?? "";
}

/** @param {Field} field @returns {Choice[]} */
const choicesOf = ({ choices = [] }) =>
  choices.map((choice) =>
    Array.isArray(choice)
      ? { value: choice[0], label: choice[1], hint: choice[2] }
      : choice,
  );

/** @param {Field[]} fields @param {Values} values @param {Form} form */
export function formView(fields, values, form) {
  const titles = new Set(fields.map(({ section }) => section));
  return [...titles].map((title) => {
    const own = fields.filter(({ section }) => section === title);
    const grid = h(
      "div.fields",
      { key: "" },
      own.map((field) => fieldView(field, values, form)),
    );
    if (!title) return grid;
    if (!own.some(({ folded }) => folded))
      return h("section.section", { key: title }, h("h3", null, title), grid);
    const problem = own.find((field) => field.problem)?.problem;
    const summary = h(
      "summary",
      null,
      title,
      problem && h("span.objection", null, " (needs a correction)"),
    );
    return h("details.section", { key: title, mount: unfoldIfInvalid }, summary, grid);
  });
}

/** The browser cannot point at a field that is hidden. @param {HTMLDetailsElement} element */
function unfoldIfInvalid(element) {
  element.addEventListener("invalid", () => (element.open = true), true);
}

/** @param {Field} field @param {Values} values @param {Form} form */
function fieldView(field, values, form) {
  const { name, label, hint, problem, view } = field;
  const kind = field.kind ?? (field.choices ? "choice" : "text");
  const id = `field-${name}`;
  /** @param {Values} changes */
  const set = (changes) => {
    Object.assign(form.entered, changes);
    redraw();
  };
  const props = {
    ...Object.fromEntries(ATTRIBUTES.map((key) => [key, field[key]])),
    id,
    value: values[name],
    oninput: (/** @type {Typed} */ { target }) => set({ [name]: target.value }),
    "aria-describedby": hint || problem ? `${id}-hint` : null,
    "aria-invalid": problem ? "true" : null,
  };
  const control = view ? view(values, set) : CONTROLS[kind](field, props, set, form);
  const below =
    (hint || problem) &&
    h("p.note", { id: `${id}-hint`, class: problem && "objection" }, problem || hint);
  const isWide = field.wide ?? (Boolean(view) || WIDE.includes(kind));
  const outer = { key: name, class: isWide && "wide" };
  if (kind === "cards" || kind === "radio")
    return h("fieldset.field", outer, h("legend", null, label), control, below);
  const caption = label && kind !== "checkbox" && h("label", { for: id }, label);
  return h("div.field", outer, caption, control, below);
}

/** @type {Control} */
function textControl({ suggestions }, props) {
  const list = suggestions && `${props.id}-suggestions`;
  return [
    h("input", { ...props, ...VERBATIM, list }),
    suggestions &&
      h(
        "datalist",
        { id: list },
        suggestions.map((value) => h("option", { value })),
      ),
  ];
}

/** @type {Control} */
function numberControl({ unit }, props) {
  const input = h("input", { type: "number", ...props });
  return h("div.amount", null, input, unit && h("span.note", null, unit));
}

/** Its value is such as "8G", or empty. @type {Control} */
function sizeControl({ name, label, disabled, value }, props, set, { units }) {
  const [, amount = "", given] = /^(.*?)([KMGT]?)$/.exec(props.value) ?? [];
  const unit = given || units.get(name) || "G";
  /** @param {string} number @param {string} letter */
  const change = (number, letter) => {
    units.set(name, letter);
    set({ [name]: number && number + letter });
  };
  const offered = Object.entries(UNITS).filter(
    ([letter]) => letter !== "K" || value?.endsWith("K"),
  );
  return h(
    "div.amount",
    null,
    h("input", {
      type: "number",
      ...props,
      min: 0,
      step: "any",
      value: amount,
      oninput: (/** @type {Typed} */ { target }) =>
        change(
          target.value,
          /** @type {HTMLSelectElement} */ (target.nextSibling).value,
        ),
    }),
    h(
      "select",
      {
        "aria-label": `Unit of ${label}`,
        disabled,
        value: unit,
        oninput: (/** @type {Typed} */ { target }) =>
          change(
            /** @type {HTMLInputElement} */ (target.previousSibling).value,
            target.value,
          ),
      },
      offered.map(([value, text]) => h("option", { value }, text)),
    ),
  );
}

/** @type {Control} */
function choiceControl(field, props) {
  const options = choicesOf(field).map(({ value, label, hint, why }) =>
    h(
      "option",
      { key: value, value, disabled: Boolean(why) },
      label,
      (why || hint) && ` (${why || hint})`,
    ),
  );
  return h("select", props, options);
}

/** @type {Control} */
function radioControl(field, { id, value: chosen, required, disabled, oninput }) {
  const options = choicesOf(field).map(({ value, label, hint, why }) =>
    h(
      "label.option",
      { key: value },
      h("input", {
        type: "radio",
        name: id,
        value,
        checked: value === chosen,
        required,
        disabled: disabled || Boolean(why),
        oninput,
      }),
      h(
        "span",
        null,
        h("span.caption", null, label),
        (why || hint) && h("span.note", null, why || hint),
      ),
    ),
  );
  return h("div.options", { class: field.kind }, options);
}

/** Its value is "yes", or empty. @type {Control} */
function checkboxControl({ name, label }, { value, ...props }, set) {
  const box = h("input", {
    type: "checkbox",
    ...props,
    checked: Boolean(value),
    oninput: (/** @type {Typed} */ { target }) =>
      set({ [name]: target.checked ? "yes" : "" }),
  });
  return h("label.option", null, box, label);
}

/** @type {Record<FieldKind, Control>} */
const CONTROLS = {
  text: textControl,
  time: (_, props) => h("input", { type: "time", ...props }),
  number: numberControl,
  size: sizeControl,
  choice: choiceControl,
  cards: radioControl,
  radio: radioControl,
  checkbox: checkboxControl,
  lines: ({ rows = 3 }, props) => h("textarea", { ...props, ...VERBATIM, rows }),
};
