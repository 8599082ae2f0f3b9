// A minimal virtual DOM. Strings always become text nodes, never markup.

const vnodes = new WeakMap(); // the virtual node that each DOM node was rendered from

/** Describes an element. Props are attributes, on… handlers, and a key that identifies it among siblings. */
export function h(tag, props, ...children) {
  return { tag, props: props ?? {}, children: flat(children) };
}

function flat(children) {
  return children.flat(Infinity).filter((k) => k !== null && k !== undefined && k !== false && k !== true && k !== "")
    .map((k) => (typeof k === "object" ? k : String(k)));
}

/** Returns the text that some content would show. */
export const textOf = (content) => flat([content]).map((v) => (typeof v === "string" ? v : textOf(v.children))).join("");

/** Updates the children of parent to match, touching only what differs. */
export function render(parent, ...children) {
  const next = flat(children);
  const reusable = new Map(); // by tag and key
  for (const node of parent.childNodes) {
    const old = vnodes.get(node);
    const name = old === undefined ? node : id(old);
    reusable.has(name) ? reusable.get(name).push(node) : reusable.set(name, [node]);
  }
  const nodes = next.map((v) => {
    const existing = reusable.get(id(v))?.shift();
    return existing ? patch(existing, vnodes.get(existing), v) : create(v, parent);
  });
  for (const rest of reusable.values()) rest.forEach((node) => node.remove());
  let at = parent.firstChild;
  for (const node of nodes) {
    if (node === at) at = at.nextSibling;
    else parent.insertBefore(node, at);
  }
}

const id = (v) => (typeof v === "string" ? "#" : v.props.key === undefined ? v.tag : `${v.tag} ${v.props.key}`);

function create(v, parent) {
  let node;
  if (typeof v === "string") {
    node = document.createTextNode(v);
  } else {
    const svg = v.tag === "svg" || parent.namespaceURI === SVG;
    node = svg ? document.createElementNS(SVG, v.tag) : document.createElement(v.tag);
    for (const [name, value] of Object.entries(v.props)) setProp(node, name, undefined, value);
    if (v.children.length > 0) render(node, v.children);
    v.props.ref?.(node);
  }
  vnodes.set(node, v);
  return node;
}

const SVG = "http://www.w3.org/2000/svg";

function patch(node, old, v) {
  if (typeof v === "string") {
    if (old !== v) node.data = v;
  } else if (old !== v) {
    for (const name of Object.keys(old.props)) if (!(name in v.props)) setProp(node, name, old.props[name], undefined);
    for (const [name, value] of Object.entries(v.props)) setProp(node, name, old.props[name], value);
    if (!v.props.unmanaged && (old.children.length > 0 || v.children.length > 0)) render(node, v.children);
  }
  vnodes.set(node, v);
  return node;
}

// unmanaged: render leaves the content alone. ref: called with the element when it is created.
const reserved = new Set(["key", "unmanaged", "ref"]);

function setProp(node, name, old, value) {
  if (reserved.has(name)) return;
  // A progress element reports the value 0 while it has none, so its value is set as an attribute.
  if ((name === "value" && node.localName !== "progress") || name === "checked" || name === "indeterminate") {
    if (value !== undefined && node[name] !== value) node[name] = value;
  } else if (old === value) {
    return;
  } else if (name.startsWith("on")) {
    node[name] = value ?? null;
  } else if (name === "style") {
    for (const part of Object.keys(old ?? {})) if (!(part in (value ?? {}))) node.style.removeProperty(part);
    for (const [part, to] of Object.entries(value ?? {})) if (old?.[part] !== to) node.style.setProperty(part, to);
  } else if (value === undefined || value === null || value === false) {
    node.removeAttribute(name);
  } else {
    node.setAttribute(name, value === true ? "" : value);
  }
}
