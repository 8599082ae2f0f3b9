// The search dialog: / opens it, the arrow keys select and Enter navigates.

import { button, empty, icon, muted, nothing } from "./components.js";
import { h, render } from "./dom.js";
import { childLabel, number } from "./format.js";
import { nodeStatusOf, statusOf, supervisorStatusOf } from "./health.js";
import { link } from "./routes.js";
import { store, workers } from "./store.js";

const dialog = document.getElementById("find");
const maxResults = 12;
const pages = { Overview: link.overview(), Children: link.children(), Usage: link.usage(), Events: link.events(), Servers: link.servers(), "Apply a manifest": link.editor() };

function* candidates() {
  const entry = (name, kind, { label, level }, href) => ({ name, detail: `${kind}, ${label}`, level, href });
  for (const n of store.nodes.values()) yield entry(n.name, "node", nodeStatusOf(n), link.node(n.name));
  for (const s of store.supervisors.values()) yield entry(s.name, "supervisor", supervisorStatusOf(s), link.supervisor(s.name));
  for (const c of workers()) yield entry(childLabel(c), c.node ?? "child", statusOf(c), link.child(c.supervisor, c.id));
  for (const [name, href] of Object.entries(pages)) yield { name, detail: "page", level: "idle", href };
}

/** Returns the entries that contain every word: exact paths and IDs first, then prefixes. If text is empty, errors come first. */
function search(text) {
  const words = text.toLowerCase().replace(/^\/+/, "").split(/\s+/).filter(Boolean);
  const rank = (name, { level }) => (words.length === 0 ? [level === "error"]
    : [name === words.join("/"), name.endsWith(`/${words.at(-1)}`), `/${name}`.includes(`/${words[0]}`)]).concat(true).indexOf(true);
  const ranks = [[], [], [], []];
  for (const entry of candidates()) {
    const name = entry.name.toLowerCase();
    if (words.every((word) => `${name} ${entry.detail}`.includes(word))) ranks[rank(name, entry)].push(entry);
  }
  return ranks.flat();
}

dialog.addEventListener("click", (e) => e.target === dialog && dialog.close()); // beside it, because a phone has no Escape key

export function openSearch() {
  render(dialog);
  show(search(""), 0);
  dialog.showModal();
}

function go(entry) {
  dialog.close();
  location.hash = entry.href;
}

function show(matches, selected) {
  const results = matches.slice(0, maxResults);
  const label = "Search children, supervisors and nodes";
  const onkeydown = (e) => {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[e.key];
    if (step === undefined || results.length === 0) return;
    e.preventDefault();
    step === 0 ? go(results[selected]) : show(matches, (selected + step + results.length) % results.length);
  };
  render(dialog,
    h("div", { class: "query" }, h("input", {
      type: "search", role: "combobox", placeholder: label, autocomplete: "off", spellcheck: "false",
      "aria-label": label, "aria-expanded": "true", "aria-controls": "found", "aria-autocomplete": "list",
      "aria-activedescendant": results.length > 0 && `found-${selected}`, oninput: (e) => show(search(e.target.value), 0), onkeydown,
    }), button("Close", () => dialog.close(), { class: "plain" })),
    h("ul", { id: "found", role: "listbox", "aria-label": "Results" }, results.map((entry, i) => h("li",
      { id: `found-${i}`, role: "option", "aria-selected": String(i === selected), onclick: () => go(entry) },
      icon(entry.level), h("span", { class: "name" }, entry.name), muted(entry.detail)))),
    matches.length > maxResults && empty(`${number(matches.length - maxResults)} more; type more of the name to find them.`),
    results.length === 0 && nothing("No results."));
}
