// The nodes as places, with the children in them. A child that moves is seen to go from one to the other.

import { cluster, keyOf, place, workers } from "./store.js";
import { h } from "./dom.js";
import { Dots } from "./dots.js";
import { troubleOf } from "./health.js";
import { link } from "./routes.js";
import { glyph } from "./components.js";
import { children, clock, count, span, now, statusOf } from "./format.js";

const named = 60; // so many children in the whole cluster are shown by name; more as dots
const worst = 6; // of a place with dots, so many in trouble are named

export class Places {
  constructor() {
    this.dots = new Map(); // by place
    this.seen = new Map(); // where each child's chip was
  }

  see() {
    this.at = new Map([...cluster.nodes.values()].filter((n) => n.status !== "left").map((n) => [n.name, []]));
    for (const c of workers()) {
      const where = c.status === "exited" || c.status === "stopped" ? undefined : place(c);
      if (where === undefined) continue;
      this.at.has(where) ? this.at.get(where).push(c) : this.at.set(where, [c]);
    }
    this.many = workers().length > named;
    return h("ul", { class: "places", "aria-label": "Nodes" }, [...this.at].map(([name, within]) => this.one(name, within)));
  }

  one(name, within) {
    const n = cluster.nodes.get(name) ?? { name, status: "nowhere" };
    const head = n.status === "nowhere"
      ? [h("h3", {}, "On no node"), h("p", { class: "quiet" }, "They start as soon as one can take them.")]
      : [h("h3", {}, h("a", { href: link.node(name) }, name), n.role === "leader" && h("span", { class: "role" }, "leads"), n.role === "agent" && h("span", { class: "role faint" }, "agent")),
        h("p", { class: "quiet" }, condition(n, within.length))];
    return h("li", { key: name, class: `place ${n.status}` }, head, this.many ? this.dotted(name, within) : chips(within));
  }

  dotted(name, within) {
    const bad = within.filter(troubleOf);
    return [
      h("div", { class: "dots" }, h("canvas", {
        role: "img", own: true, "aria-label": `${children(within.length)}, ${count(bad.length, "one in trouble", "in trouble")}`,
        made: (canvas) => this.dots.set(name, new Dots(canvas)),
      })),
      bad.length > 0 && chips(bad.slice(0, worst)),
      bad.length > worst && h("a", { class: "more", href: link.node(name) }, `and ${bad.length - worst} more in trouble`),
    ];
  }

  /** after draws the dots, and moves the chips from where they were. */
  after(root) {
    if (this.many) {
      const most = Math.max(...[...this.at.values()].map((within) => within.length));
      for (const [name, dots] of this.dots) if (dots.canvas.isConnected && this.at.has(name)) dots.show(this.at.get(name), most);
      return;
    }
    const still = matchMedia("(prefers-reduced-motion: reduce)").matches;
    const next = new Map();
    for (const chip of root.querySelectorAll(".places .chip")) {
      const box = chip.getBoundingClientRect();
      const now = { x: box.x + scrollX, y: box.y + scrollY, place: chip.closest(".place").dataset.place ?? chip.closest(".place") };
      const was = this.seen.get(chip.dataset.key);
      next.set(chip.dataset.key, now);
      if (!was || was.place === now.place || still) continue;
      chip.animate([{ transform: `translate(${was.x - now.x}px, ${was.y - now.y}px)`, zIndex: 2 }, { transform: "none", zIndex: 2 }], { duration: 600, easing: "cubic-bezier(.3,.7,.2,1)" });
    }
    this.seen = next;
  }
}

function condition(n, here) {
  if (n.status === "down") return ["lost ", n.since ? `${clock(n.since)}, ${span(now() - Date.parse(n.since))} ago` : ""];
  if (n.status === "draining" || n.drained) return `drained; ${here ? `${children(here)} still here` : "empty"}`;
  return children(here);
}

function chips(within) {
  const groups = Map.groupBy(within, (c) => c.supervisor);
  return [...groups].map(([supervisor, members]) => h("div", { key: supervisor, class: "group" },
    h("a", { class: "of", href: link.supervisor(supervisor) }, supervisor),
    h("ul", { class: "chips", "aria-label": `Children of ${supervisor}` }, members.map((c) => h("li", { key: c.id }, chip(c))))));
}

function chip(c) {
  const trouble = troubleOf(c);
  const { says, mood } = trouble ? { says: trouble.what, mood: "bad" } : statusOf(c);
  return h("a", { class: `chip ${mood}`, href: link.child(c.supervisor, c.id), "data-key": keyOf(c), "aria-label": `${c.id} ${says}`, title: `${keyOf(c)} ${says}` },
    glyph(mood), c.id);
}
