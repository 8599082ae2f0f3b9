// Events: all of them with filters, or those of one thing.

import { changed, cluster } from "./store.js";
import { h } from "./dom.js";
import { button, empty, glyph } from "./components.js";
import { rowsIn } from "./virtual-list.js";
import { earlier } from "./sync.js";
import { kinds, moodOf, tell } from "./event-text.js";
import { clock } from "./format.js";

const line = (e, props = {}) => h("li", { ...props, key: e.id, class: "event" },
  h("time", { datetime: e.time }, clock(e.time)), glyph(moodOf(e)), h("span", { class: "tells" }, tell(e)));

const shown = 20;

/** happenings are the last events that keep wants, and more on demand. */
export function happenings(keep) {
  let most = shown;
  return {
    see() {
      const list = [];
      for (let i = cluster.events.length - 1; i >= 0 && list.length <= most; i--) if (keep(cluster.events[i])) list.push(cluster.events[i]);
      return [
        list.length === 0 ? empty("Nothing that is still known.") : h("ol", { class: "events" }, list.slice(0, most).map((e) => line(e))),
        list.length > most && button("Show more", () => {
          most *= 5;
          changed();
        }),
      ];
    },
  };
}

/** words are what an event can be found by. */
const words = (e) => [e.type, e.supervisor, e.child, e.supervisor && `${e.supervisor}/${e.child}`, e.node, e.from_node, e.to_node, e.leader, e.by, e.reason].filter(Boolean).join(" ").toLowerCase();

export function events([about]) {
  let text = about ?? "";
  const chosen = new Set();
  let rows;
  let older = "";
  const list = () => {
    const parts = text.toLowerCase().split(/\s+/).filter(Boolean);
    return cluster.events.filter((e) => (chosen.size === 0 || [...chosen].some((k) => kinds[k].has(e))) && (parts.length === 0 || parts.every((p) => words(e).includes(p)))).reverse();
  };
  const more = async () => {
    older = "reading";
    changed();
    try {
      older = (await earlier()) ? "" : "none";
    } catch (error) {
      older = error.message;
    }
    changed();
  };
  return {
    title: () => "Events",
    see: () => [
      h("header", { class: "title" }, h("h1", { tabindex: -1 }, "Events")),
      h("div", { class: "filters" },
        h("input", { type: "search", "aria-label": "Only events with these words", placeholder: "Filter by child, node, supervisor", value: text, oninput: (e) => {
          text = e.target.value;
          changed();
        } }),
        Object.entries(kinds).map(([name, kind]) => h("button", { key: name, type: "button", class: "choice", "aria-pressed": String(chosen.has(name)), onclick: () => {
          chosen.has(name) ? chosen.delete(name) : chosen.add(name);
          changed();
        } }, kind.says))),
      list().length === 0 && empty("No event is like that."),
      rowsIn({ role: "list", class: "rows events", "aria-label": "Events, the newest first" }, (e, i) => line(e, { role: "listitem", "aria-posinset": i + 1, "aria-setsize": rows.items.length }), (made) => (rows = made)),
      older === "none" ? empty("These are all that are kept.") : button(older === "reading" ? "Reading" : "Read older ones", more, { disabled: older === "reading" }),
      older && older !== "none" && older !== "reading" && h("p", { class: "failed", role: "alert" }, older),
    ],
    after: () => rows.show(list()),
    end: () => rows?.end(),
  };
}
