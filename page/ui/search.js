// Search by keyboard: / opens it, arrows choose, Enter goes there.

import { cluster, keyOf } from "./store.js";
import { draw, h } from "./dom.js";
import { troubleOf } from "./health.js";
import { link } from "./routes.js";
import { glyph } from "./components.js";
import { statusOf } from "./format.js";

const dialog = document.getElementById("find");
const most = 12;
let text = "";
let chosen = 0;

const pages = [["Overview", link.overview()], ["Children", link.children()], ["Events", link.events()], ["Servers", link.servers()], ["Apply a manifest", link.apply()]];

function* everything() {
  for (const n of cluster.nodes.values()) yield { says: n.name, is: `node, ${n.status}`, mood: n.status === "up" ? "well" : "odd", href: link.node(n.name) };
  for (const s of cluster.supervisors.values()) yield { says: s.name, is: `supervisor, ${s.status}`, mood: s.status === "running" ? "well" : "rests", href: link.supervisor(s.name) };
  for (const c of cluster.children.values()) {
    if (c.type === "supervisor") continue;
    const trouble = troubleOf(c);
    yield { says: keyOf(c), is: `${trouble?.what ?? statusOf(c).says}${c.node ? ` on ${c.node}` : ""}`, mood: trouble?.level ?? statusOf(c).mood, href: link.child(c.supervisor, c.id) };
  }
  for (const [says, href] of pages) yield { says, is: "page", mood: "rests", href };
}

/** found is what has all words of the text, what begins with it first; without any, what is in trouble first. */
export function found(words = text) {
  const parts = words.toLowerCase().replace(/^\/+/, "").split(/\s+/).filter(Boolean);
  const begins = [];
  const has = [];
  for (const thing of everything()) {
    const all = `${thing.says} ${thing.is}`.toLowerCase();
    if (!parts.every((p) => all.includes(p))) continue;
    const own = thing.says.toLowerCase();
    const first = parts.length === 0 ? thing.mood === "bad" : own.startsWith(parts[0]) || own.split("/").at(-1).startsWith(parts[0]);
    (first ? begins : has).push(thing);
    if (begins.length >= most) break;
  }
  return [...begins, ...has].slice(0, most);
}

export function find() {
  text = "";
  chosen = 0;
  draw(dialog);
  see();
  if (!dialog.open) dialog.showModal();
  dialog.querySelector("input").focus();
}

function see() {
  const things = found();
  chosen = Math.min(chosen, Math.max(0, things.length - 1));
  const go = (thing) => {
    dialog.close();
    if (thing) location.hash = thing.href;
  };
  const keys = {
    ArrowDown: () => (chosen = (chosen + 1) % Math.max(1, things.length)),
    ArrowUp: () => (chosen = (chosen - 1 + things.length) % Math.max(1, things.length)),
    Enter: () => go(things[chosen]),
  };
  draw(dialog,
    h("input", {
      type: "search", role: "combobox", "aria-label": "Find a child, a supervisor, a node", "aria-expanded": "true", "aria-controls": "found", "aria-autocomplete": "list",
      "aria-activedescendant": things.length ? `found-${chosen}` : undefined, placeholder: "Find a child, a supervisor, a node", autocomplete: "off", spellcheck: "false",
      oninput: (e) => {
        text = e.target.value;
        chosen = 0;
        see();
      },
      onkeydown: (e) => {
        if (!keys[e.key]) return;
        e.preventDefault();
        keys[e.key]();
        if (dialog.open) see();
      },
    }),
    h("ul", { id: "found", role: "listbox", "aria-label": "Found" }, things.map((t, i) => h("li", {
      id: `found-${i}`, role: "option", "aria-selected": String(i === chosen), onclick: () => go(t),
    }, glyph(t.mood), h("span", { class: "name" }, t.says), h("span", { class: "quiet" }, t.is)))),
    things.length === 0 && h("p", { class: "empty" }, "Nothing has such a name."));
}
