// The events that a list shows. New ones wait while the user reads, because they would push the others down.

import { button } from "./components.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { isHovered, isRestoring, remember } from "./position.js";
import { notify, store } from "./store.js";

const headerHeight = () => Math.max(0, document.getElementById("top").getBoundingClientRect().bottom);

export class EventFeed {
  shown = remember("events", { lastID: 0 });
  list; // the element, once it exists
  held = {}; // caches the result of events, as {all, lastID, events}

  /** The props of the list's element. */
  props = { ref: (element) => (this.list = element), onpointerleave: notify };

  isBeingRead() {
    if (isRestoring()) return true;
    if (!this.list?.isConnected) return false;
    const selection = getSelection();
    const isSelected = !selection.isCollapsed && this.list.contains(selection.anchorNode);
    return isSelected || isHovered(this.list) || this.list.getBoundingClientRect().top < headerHeight() - 1;
  }

  /** Returns the events to show, oldest first. */
  events() {
    const newest = store.events.at(-1)?.id ?? 0;
    const isUsable = store.events[0]?.id <= this.shown.lastID;
    if (!isUsable || !this.isBeingRead()) this.shown.lastID = newest;
    const { lastID } = this.shown;
    if (lastID >= newest) return store.events;
    if (this.held.all !== store.events || this.held.lastID !== lastID) {
      this.held = { all: store.events, lastID, events: store.events.filter((e) => e.id <= lastID) };
    }
    return this.held.events;
  }

  /** Returns a button that floats above the list while events wait for which matches is true. */
  notice(matches = () => true) {
    const waiting = store.events.slice(store.events.findLastIndex((e) => e.id <= this.shown.lastID) + 1).filter(matches).length;
    const show = () => {
      this.shown.lastID = store.events.at(-1).id;
      scrollBy(0, Math.min(0, this.list.getBoundingClientRect().top - headerHeight()));
      notify();
    };
    return h("div", { key: "notice", class: "new-events" }, waiting > 0 && button(`Show ${count(waiting, "new event")}`, show, { key: "show", class: "primary" }));
  }
}
