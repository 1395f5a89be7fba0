// Screens describe elements with `h`, and `patch` makes the document match them.
// Strings become text nodes only. Elements are reused, so focus and input survive.

const SVG = "http://www.w3.org/2000/svg";
const PROPERTIES = ["value", "checked", "indeterminate"];

/**
 * Besides attributes and `on…` handlers, `props` may have `key` (identity in a list),
 * `style` (properties by name) and `mount` (gets the new element, and may return what
 * to call at its removal).
 * @param {string} selector a tag with classes, such as "p.note"
 * @param {Props | null} [props]
 * @param {...View} children
 * @returns {Description}
 */
export function h(selector, props, ...children) {
  const [tag, ...classes] = selector.split(".");
  const names = [...classes, props?.class].filter(Boolean).join(" ");
  return { tag, props: { ...props, class: names || null }, children };
}

/** @type {WeakMap<Node, Map<string, Rendered>>} */
const rendered = new WeakMap();

/** Children that others have added stay. @param {Element} parent @param {View} view */
export function patch(parent, view) {
  const before = rendered.get(parent) ?? new Map();
  const wanted = new Map(flattened(view, ""));
  for (const [key, child] of before) if (!wanted.has(key)) remove(child);
  const after = new Map();
  let next = parent.firstChild;
  for (const [key, description] of wanted) {
    const child = before.get(key) ?? created(description, parent);
    if (child.node === next) next = child.node.nextSibling;
    else parent.insertBefore(child.node, next);
    if (typeof description !== "string") update(child, description, !before.has(key));
    else if (child.node.data !== description) child.node.data = description;
    after.set(key, child);
  }
  rendered.set(parent, after);
}

/**
 * @param {View} view @param {string} list @param {number} index
 * @returns {Generator<[string, Description | string]>}
 */
function* flattened(view, list, index = 0) {
  if (Array.isArray(view)) {
    for (const [at, item] of view.entries())
      yield* flattened(item, `${list}/${index}`, at);
  } else if (view && typeof view === "object") {
    yield [`${list} ${view.tag} ${view.props.key ?? index}`, view];
  } else if (view || view === 0) {
    yield [`${list} # ${index}`, String(view)];
  }
}

/** @param {Description | string} description @param {Element} parent @returns {Rendered} */
function created(description, parent) {
  if (typeof description === "string") return { node: new Text(), props: {} };
  const { tag } = description;
  const isSvg = tag === "svg" || parent.namespaceURI === SVG;
  const node = isSvg ? document.createElementNS(SVG, tag) : document.createElement(tag);
  return { node, props: {} };
}

/** @param {Rendered} child @param {Description} description @param {boolean} isNew */
function update(child, { props, children }, isNew) {
  const element = /** @type {HTMLElement} */ (child.node);
  patch(element, children); // first: a select needs its options before its value
  for (const name in { ...child.props, ...props }) {
    // A person, or a new option, changes these without a change of the description.
    const mayDiffer =
      name === "checked" || (name === "value" && element.tagName === "SELECT");
    if (mayDiffer || props[name] !== child.props[name])
      assign(element, name, props[name]);
  }
  child.props = props;
  if (isNew) child.unmount = props.mount?.(element);
}

/** @param {HTMLElement} element @param {string} name @param {any} value */
function assign(element, name, value) {
  if (name === "key" || name === "mount") return;
  if (name === "style") {
    // Cockpit's content security policy forbids the attribute.
    for (const property in value) element.style.setProperty(property, value[property]);
  } else if (name.startsWith("on") || PROPERTIES.includes(name)) {
    if (Reflect.get(element, name) !== value || element.tagName === "OPTION") {
      Reflect.set(element, name, value ?? null);
    }
  } else if (value === false || value === null || value === undefined) {
    element.removeAttribute(name);
  } else {
    element.setAttribute(name, value === true ? "" : value);
  }
}

/** @param {Rendered} child */
function remove(child) {
  child.unmount?.();
  rendered.get(child.node)?.forEach(remove);
  child.node.remove();
}
