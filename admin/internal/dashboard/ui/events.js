// The event list, and the event section of detail pages.

import { button, empty, errorMessage, icon, nothing, pageHeader, searchField, section } from "./components.js";
import { h, textOf } from "./dom.js";
import { describeEvent, levelOf } from "./event-text.js";
import { clock } from "./format.js";
import { param, setParam } from "./routes.js";
import { notify, store } from "./store.js";
import { loadOlderEvents } from "./sync.js";
import { virtualList } from "./virtual-list.js";

export const eventRow = (e, props, extra) => h("li", { ...props, key: e.id, class: "event" },
  h("time", { datetime: e.time }, clock(e.time)), icon(levelOf(e)), h("span", { class: "text" }, describeEvent(e), extra));

/** Returns a function that renders the newest events for which matches is true. */
export function eventSection(matches) {
  let limit = 20;
  const showMore = () => {
    limit += 100;
    notify();
  };
  return () => {
    const events = store.events.filter(matches);
    return section("Events", "",
      events.length === 0 ? nothing("No recent events.") : h("ol", { class: "events" }, events.slice(-limit).reverse().map((e) => eventRow(e))),
      events.length > limit && button("Show more", showMore));
  };
}

export const categories = {
  errors: { label: "Errors", matches: (e) => levelOf(e) === "error" },
  children: { label: "Children", matches: (e) => e.child !== undefined },
  nodes: { label: "Nodes", matches: (e) => /^(node|leader)_/.test(e.type) },
  changes: { label: "Changes", matches: (e) => /^(change|supervisor|rollout)_|drain|released/.test(e.type) },
};

const selectedCategories = () => Object.keys(categories).filter((name) => param("type").split(",").includes(name));

const searchTexts = new WeakMap();

/** Returns the words that an event's row shows, and the API's names of its type and reason. */
function searchText(e) {
  if (!e.child || !searchTexts.has(e)) { // the text of a node's failure changes
    searchTexts.set(e, [clock(e.time), textOf(describeEvent(e)), e.type, e.reason].join(" ").toLowerCase());
  }
  return searchTexts.get(e);
}

function filteredEvents() {
  const selected = selectedCategories();
  const words = param("q").toLowerCase().split(/\s+/).filter(Boolean);
  return store.events.filter((e) => (selected.length === 0 || selected.some((name) => categories[name].matches(e)))
    && words.every((word) => searchText(e).includes(word))).reverse();
}

function categoryButton([name, { label }]) {
  const selected = selectedCategories();
  const pressed = selected.includes(name);
  const toggle = () => setParam("type", (pressed ? selected.filter((other) => other !== name) : [...selected, name]).join());
  return button(label, toggle, { class: "choice", "aria-pressed": String(pressed) });
}

export function eventsView([text], signal) {
  if (text && !param("q")) setParam("q", text); // links from earlier versions
  let list;
  let events;
  let older = {};
  signal.addEventListener("abort", () => list?.destroy());
  const loadOlder = async () => {
    older = await loadOlderEvents().then((n) => ({ exhausted: n === 0 }), (error) => ({ error }));
    notify();
  };
  return {
    title: "Events",
    render() {
      events = filteredEvents();
      return [
        pageHeader("", "Events"),
        h("div", { class: "filters" }, searchField("Filter events"), Object.entries(categories).map(categoryButton)),
        events.length === 0 && nothing("No matching events."),
        virtualList({ key: "list", role: "list", class: "rows events", "aria-label": "Events, newest first" },
          (e, i) => eventRow(e, { role: "listitem", title: textOf(describeEvent(e)), "aria-posinset": i + 1, "aria-setsize": events.length }), (created) => (list = created)),
        older.exhausted || store.events[0]?.id === 1 ? empty("No older events.") : button("Load older events", loadOlder),
        errorMessage(older.error),
      ];
    },
    afterRender: () => list.show(events),
  };
}
