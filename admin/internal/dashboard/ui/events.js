// The event list, and the event section of detail pages.

import { button, empty, errorMessage, icon, nothing, pageHeader, searchField, section } from "./components.js";
import { h, textOf } from "./dom.js";
import { EventFeed } from "./event-feed.js";
import { describeEvent, levelOf } from "./event-text.js";
import { clock } from "./format.js";
import { remember } from "./position.js";
import { param, setParam } from "./routes.js";
import { notify, store } from "./store.js";
import { loadOlderEvents } from "./sync.js";
import { virtualList } from "./virtual-list.js";

export const eventRow = (e, props, extra) => h("li", { ...props, key: e.id, class: "event" },
  h("time", { datetime: e.time }, clock(e.time)), icon(levelOf(e)), h("span", { class: "text" }, describeEvent(e), extra));

/** Returns a function that renders the newest events for which matches is true. */
export function eventSection(matches) {
  const feed = new EventFeed();
  const shown = remember("shown events", { limit: 20 });
  const showMore = () => {
    shown.limit += 100;
    notify();
  };
  return () => {
    const events = feed.events().filter(matches);
    return section("Events", "", feed.notice(matches),
      events.length === 0 ? nothing("No recent events.")
        : h("ol", { ...feed.props, class: "events" }, events.slice(-shown.limit).reverse().map((e) => eventRow(e))),
      events.length > shown.limit && button("Show more", showMore));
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

/** Returns the filter that the URL describes. */
function currentFilter() {
  const selected = selectedCategories();
  const words = param("q").toLowerCase().split(/\s+/).filter(Boolean);
  return (e) => (selected.length === 0 || selected.some((name) => categories[name].matches(e)))
    && words.every((word) => searchText(e).includes(word));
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
  let failure;
  const feed = new EventFeed();
  signal.addEventListener("abort", () => list?.destroy());
  const loadOlder = async () => {
    const known = store.events;
    failure = undefined;
    try {
      while (store.hasOlderEvents && store.events[0] === known[0] && !signal.aborted) await loadOlderEvents();
    } catch (error) {
      failure = error;
    }
    notify();
  };
  const row = (e, i) => eventRow(e, { role: "listitem", "aria-posinset": i + 1, "aria-setsize": events.length });
  const props = { ...feed.props, key: "list", role: "list", class: "rows events", "aria-label": "Events, newest first" };
  return {
    title: "Events",
    render() {
      const matches = currentFilter();
      events = feed.events().filter(matches).reverse();
      return [
        pageHeader("", "Events"),
        h("div", { class: "filters" }, searchField("Filter events"), Object.entries(categories).map(categoryButton)),
        feed.notice(matches),
        events.length === 0 && nothing("No matching events."),
        virtualList(props, { row, keyOf: (e) => e.id, wraps: true }, (created) => {
          list = created;
          feed.list = created.element;
        }),
        store.hasOlderEvents ? button("Load older events", loadOlder) : empty("No older events."),
        errorMessage(failure),
      ];
    },
    afterRender: () => list.show(events),
  };
}
