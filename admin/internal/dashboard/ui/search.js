// The search dialog: / opens it, the arrow keys select and Enter navigates.

import { button, empty, icon, muted, nothing } from "./components.js";
import { h, render } from "./dom.js";
import { childLabel, number } from "./format.js";
import { hostOf, nodeStatusOf, statusOf, supervisorStatusOf } from "./health.js";
import { link } from "./routes.js";
import { store, subscribe, workers } from "./store.js";

const dialog = document.getElementById("find");
const maxResults = 12;
let pages; // returns those that the user can open, as {label, href}
let query = "";
let shown = []; // the links of the results, in order
let selected; // a link

function* candidates() {
  const entry = (name, kind, { label, level }, href) => ({ name, detail: `${kind}, ${label}`, level, href });
  for (const n of store.nodes.values()) yield entry(n.name, "node", nodeStatusOf(n), link.node(n.name));
  for (const s of store.supervisors.values()) yield entry(s.name, "supervisor", supervisorStatusOf(s), link.supervisor(s.name));
  for (const c of workers()) yield entry(childLabel(c), hostOf(c) ?? "child", statusOf(c), link.child(c.supervisor, c.id));
  for (const { label, href } of pages()) yield { name: label, detail: "page", level: "idle", href };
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

subscribe(() => dialog.open && show());

export function openSearch(listPages) {
  pages = listPages;
  render(dialog);
  ask("");
  dialog.showModal();
}

function ask(text) {
  [query, shown, selected] = [text, [], undefined];
  show();
}

function go(entry) {
  dialog.close();
  location.hash = entry.href;
}

/** Shows the current matches. Those that are shown keep their order until the query changes. */
function show() {
  const matches = search(query);
  const kept = shown.flatMap((href) => matches.find((entry) => entry.href === href) ?? []);
  const results = [...new Set([...kept, ...matches.slice(0, maxResults)])].slice(0, maxResults);
  shown = results.map((entry) => entry.href);
  const index = Math.max(0, shown.indexOf(selected));
  const label = "Search children, supervisors and nodes";
  const onkeydown = (e) => {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[e.key];
    if (step === undefined || results.length === 0) return;
    e.preventDefault();
    selected = shown[(index + step + results.length) % results.length];
    step === 0 ? go(results[index]) : show();
  };
  render(dialog,
    h("div", { class: "query" }, h("input", {
      type: "search", role: "combobox", placeholder: label, autocomplete: "off", spellcheck: "false",
      "aria-label": label, "aria-expanded": "true", "aria-controls": "found", "aria-autocomplete": "list",
      "aria-activedescendant": results.length > 0 && `found-${index}`, oninput: (e) => ask(e.target.value), onkeydown,
    }), button("Close", () => dialog.close(), { class: "plain" })),
    h("ul", { id: "found", role: "listbox", "aria-label": "Results" }, results.map((entry, i) => h("li",
      { id: `found-${i}`, role: "option", "aria-selected": String(i === index), onclick: () => go(entry) },
      icon(entry.level), h("span", { class: "name" }, entry.name), muted(entry.detail)))),
    matches.length > maxResults && empty(`${number(matches.length - maxResults)} more; type more of the name to find them.`),
    results.length === 0 && nothing("No results."));
}
