// The addresses within the page. Names are escaped; nothing secret is ever in one.

const to = (...parts) => `#/${parts.map(encodeURIComponent).join("/")}`;

export const link = {
  overview: () => "#/",
  children: (show) => (show ? to("children", show) : to("children")),
  supervisor: (name, show) => (show ? to("supervisor", name, show) : to("supervisor", name)),
  child: (supervisor, id) => to("child", supervisor, id),
  node: (name) => to("node", name),
  events: (about) => (about ? to("events", about) : to("events")),
  servers: () => to("servers"),
  apply: (name) => (name ? to("apply", name) : to("apply")),
};

/** parse is the view that an address names, and its names. */
export function parse(hash) {
  try {
    const [view, ...names] = hash.replace(/^#\/?/, "").split("/").map(decodeURIComponent);
    return { view: view || "overview", names };
  } catch {
    return { view: "nowhere", names: [] }; // a broken escape
  }
}
