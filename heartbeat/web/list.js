// A table that sorts, searches, filters and selects. It keeps these choices while the
// page is open. A row that the search or a filter hides is no longer selected.

import { h } from "./dom.js";
import { redraw } from "./store.js";
import { button, empty, icon, select } from "./widgets.js";

const PAGE = 50;
const SEARCHED_FROM = 8; // rows
const { compare } = new Intl.Collator("en", { numeric: true });
/** @type {Map<string, ListState>} */
const states = new Map();

/** @template Row @param {List<Row>} declared */
export function list(declared) {
  const { id, rows, key, selected } = declared;
  const columns = declared.columns.flatMap((column) => column || []);
  const state = states.get(id) ?? {
    search: "",
    filters: new Map(),
    sort: declared.sort ?? columns[0].label,
    descending: declared.descending ?? false,
    selection: new Set(),
    count: PAGE,
  };
  states.set(id, state);
  const matching = sorted(
    rows.filter((row) => matches(row, declared, columns, state)),
    columns,
    state,
  );
  const chosen = matching.filter((row) => state.selection.has(key(row)));
  state.selection = new Set(chosen.map(key));
  if (!rows.length) return empty(declared.empty);

  const body = matching.slice(0, state.count).map((row) =>
    h(
      "tr",
      { key: key(row), class: state.selection.has(key(row)) && "selected" },
      selected && h("td.tick", null, tick(`Select ${key(row)}`, [key(row)], state)),
      columns.map((column, at) => cellView(column, row, at === 0)),
    ),
  );
  const head = h(
    "tr",
    null,
    selected && h("th.tick", null, tick("Select all", matching.map(key), state)),
    columns.map((column) => headView(column, state)),
  );
  const showAll = () => change(state, { count: Infinity });
  return h(
    "div.list",
    { key: id, class: selected && "selectable" },
    toolbar(declared, state, matching.length),
    matching.length
      ? h("table", null, h("thead", null, head), h("tbody", null, body))
      : empty("Nothing matches."),
    matching.length > body.length &&
      h("div", null, button(`Show all ${matching.length}`, showAll)),
    chosen.length > 0 &&
      h(
        "div.selection.actions",
        { role: "group", "aria-label": "Selection" },
        h("span.lead", { role: "status" }, `${chosen.length} selected`),
        selected?.(chosen),
        button("Clear", () => change(state, { selection: new Set() }), {
          class: "quiet",
          "aria-label": "Clear the selection",
        }),
      ),
  );
}

/** Set a filter of a list that is shown. @param {string} id @param {string} label @param {string} value */
export function filterList(id, label, value) {
  states.get(id)?.filters.set(label, value);
  redraw();
}

/** @param {ListState} state @param {Partial<ListState>} changes */
function change(state, changes) {
  Object.assign(state, changes);
  redraw();
}

/** @template Row @param {Row} row @param {List<Row>} declared @param {Column<Row>[]} columns
 * @param {ListState} state */
function matches(row, { filters = [], search }, columns, state) {
  for (const { label, of } of filters) {
    const wanted = state.filters.get(label);
    if (wanted && ![of(row)].flat().includes(wanted)) return false;
  }
  if (!state.search) return true;
  const texts = columns
    .map(({ value }) => value?.(row))
    .filter((value) => typeof value === "string");
  const text = [...texts, search?.(row)].join(" ").toLowerCase();
  return state.search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

/** Unknown values come last in both directions.
 * @template Row @param {Row[]} rows @param {Column<Row>[]} columns @param {ListState} state */
function sorted(rows, columns, { sort, descending }) {
  const value = columns.find(({ label }) => label === sort)?.value;
  if (!value) return rows;
  return rows.sort((one, other) => {
    const [a, b] = [value(one), value(other)];
    if (a == null || b == null) return Number(a == null) - Number(b == null);
    const order =
      typeof a === "number" && typeof b === "number"
        ? a - b
        : compare(String(a), String(b));
    return descending ? -order : order;
  });
}

/** @template Row @param {List<Row>} declared @param {ListState} state @param {number} count */
function toolbar({ id, rows, filters = [], search }, state, count) {
  const isNarrowed = Boolean(state.search) || [...state.filters.values()].some(Boolean);
  if (!search && !filters.length && !isNarrowed && rows.length < SEARCHED_FROM)
    return null;
  const choosers = filters.map(({ label, all, of }) => {
    const wanted = state.filters.get(label) ?? "";
    const values = [...new Set([...rows.flatMap((row) => of(row) || []), wanted])]
      .filter(Boolean)
      .sort(compare);
    const choices = [["", all], ...values.map((value) => [value, value])];
    return (
      values.length > 0 &&
      select(label, choices, wanted, (value) => filterList(id, label, value))
    );
  });
  const reset = () => change(state, { search: "", filters: new Map() });
  return h(
    "div.toolbar.actions",
    null,
    h("input", {
      type: "search",
      placeholder: "Search",
      "aria-label": "Search",
      value: state.search,
      oninput: (/** @type {Typed} */ { target }) =>
        change(state, { search: target.value }),
    }),
    choosers,
    isNarrowed &&
      h(
        "div",
        null,
        h("span.note", { role: "status" }, `${count} of ${rows.length}`),
        button("Reset", reset, { class: "quiet" }),
      ),
  );
}

/** @param {string} label @param {string[]} keys @param {ListState} state */
function tick(label, keys, state) {
  const count = keys.filter((key) => state.selection.has(key)).length;
  /** @param {Typed} event */
  const oninput = ({ target }) => {
    for (const key of keys) {
      if (target.checked) state.selection.add(key);
      else state.selection.delete(key);
    }
    redraw();
  };
  const checked = count === keys.length;
  const indeterminate = count > 0 && !checked;
  return h(
    "label",
    null,
    h("input", {
      type: "checkbox",
      "aria-label": label,
      checked,
      indeterminate,
      oninput,
    }),
  );
}

/** @template Row @param {Column<Row>} column */
const placement = ({ label, phone = "labelled", minor }) => ({
  key: label,
  "data-label": label,
  "data-phone": phone,
  "data-minor": minor,
});

/** @template Row @param {Column<Row>} column @param {ListState} state */
function headView(column, state) {
  const { label, value } = column;
  const props = { ...placement(column), scope: "col" };
  if (!value)
    return h(
      "th.fixed",
      props,
      h("span", { class: label === "Actions" && "unseen" }, label),
    );
  const isSorted = state.sort === label;
  const sort = () =>
    change(state, {
      sort: label,
      descending: isSorted ? !state.descending : Boolean(column.descending),
    });
  const order = isSorted && (state.descending ? "descending" : "ascending");
  const arrow = icon(order === "ascending" ? "up" : "down");
  return h(
    "th",
    { ...props, "aria-sort": order },
    button([label, arrow], sort, { "aria-label": `Sort by ${label}` }),
  );
}

/** @template Row @param {Column<Row>} column @param {Row} row @param {boolean} isFirst */
function cellView(column, row, isFirst) {
  const show = column.cell ?? column.value;
  return h("td", { ...placement(column), class: isFirst && "first" }, show?.(row));
}
