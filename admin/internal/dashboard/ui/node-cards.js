// One card per node with its children, which are animated when they move.

import { icon } from "./components.js";
import { h } from "./dom.js";
import { Dots } from "./dots.js";
import { bytes, childCount, childName, since } from "./format.js";
import { awaitsOwnNode, drainOf, isStale, problemOf, statusOf } from "./health.js";
import { link, onlyProblems } from "./routes.js";
import { displayNodeOf, keyOf, store, workers } from "./store.js";
import { hostMeters } from "./usage.js";

const maxNamed = 60; // with more children in the cluster, they are drawn as dots
const maxProblems = 6; // named below the dots

export class NodeCards {
  grids = new Map();
  positions = new Map(); // of each chip at the last render

  constructor(signal) {
    this.host = hostMeters({}, signal);
  }

  render() {
    const active = workers().filter((c) => !["exited", "stopped", "idle", "passive"].includes(c.status) && !awaitsOwnNode(c));
    const nodes = [...store.nodes.values()].filter((n) => n.status !== "left");
    this.byNode = new Map([...nodes.map((n) => [n.name, []]), ...Map.groupBy(active, displayNodeOf)]);
    const reserves = nodes.some((n) => n.memory?.reserved_bytes > 0);
    this.dense = active.length > maxNamed;
    return h("ul", { class: "node-cards" }, [...this.byNode].map(([name, children]) => {
      const n = store.nodes.get(name);
      return h("li", { key: name, class: `node-card ${n?.status ?? "unplaced"}` },
        n ? cardHeader(n, children) : [h("h3", {}, "Not placed"), h("p", { class: "muted" }, "Waiting to start")],
        n && n.status !== "down" && !isStale() && this.host(name),
        reserves && n?.memory && n.status !== "down" && reservation(n.memory),
        this.dense ? this.grid(name, children) : chips(children));
    }));
  }

  grid(name, children) {
    const affected = children.filter(problemOf);
    return [
      h("div", { key: "dots", class: "dots" }, h("canvas", {
        role: "img", "aria-label": `${childCount(children.length)}, ${affected.length} with problems`,
        ref: (canvas) => this.grids.set(name, new Dots(canvas)),
      })),
      chips(affected.slice(0, maxProblems)),
      affected.length > maxProblems && h("a", { class: "more", href: onlyProblems(name ? link.node(name) : link.children()) },
        `and ${affected.length - maxProblems} more with problems`),
    ];
  }

  afterRender(root) {
    if (!this.dense) return this.animateMoves(root);
    const largest = Math.max(...[...this.byNode.values()].map((children) => children.length));
    for (const [name, children] of this.byNode) this.grids.get(name).show(children, largest);
  }

  animateMoves(root) {
    if (matchMedia("(prefers-reduced-motion: reduce)").matches) return;
    const previous = this.positions;
    this.positions = new Map();
    for (const chip of root.querySelectorAll(".chip")) {
      const to = { x: chip.offsetLeft, y: chip.offsetTop, card: chip.closest(".node-card") };
      const from = previous.get(chip.dataset.key);
      this.positions.set(chip.dataset.key, to);
      if (!from || from.card === to.card) continue;
      chip.animate({ transform: [`translate(${from.x - to.x}px, ${from.y - to.y}px)`, "none"], zIndex: [2, 2] },
        { duration: 600, easing: "cubic-bezier(.3,.7,.2,1)" });
    }
  }
}

function cardHeader(n, children) {
  const waiting = children.filter((c) => !c.node).length;
  const detail = { down: `down ${since(n.since)}`, draining: drainOf(n)?.text };
  return [
    h("h3", {}, h("a", { href: link.node(n.name) }, n.name),
      n.name === store.status.leader && n.status !== "down" && !isStale() && h("span", { class: "role" }, "leader"),
      n.role === "agent" && h("span", { class: "role faint" }, "agent")),
    h("p", { class: "muted" }, isStale() ? "status unknown" : detail[n.status] ?? [childCount(children.length), waiting > 0 && `, ${waiting} waiting to restart`]),
  ];
}

const reservation = ({ reserved_bytes: reserved, capacity_bytes: capacity }) => h("p", { key: "memory", class: `memory muted ${reserved > capacity ? "full" : ""}` },
  h("i", { class: "bar", style: { "--left": String(Math.min(1, reserved / capacity)) } }), `${bytes(reserved)} of ${bytes(capacity)} reserved`);

const chips = (children) => [...Map.groupBy(children, (c) => c.supervisor)].map(([supervisor, members]) => h("div",
  { key: `group ${supervisor}`, class: "group" },
  h("a", { class: "of", href: link.supervisor(supervisor) }, supervisor),
  h("ul", { class: "chips", "aria-label": `Children of ${supervisor}` }, members.map((c) => h("li", { key: c.id }, chip(c))))));

function chip(c) {
  const { label, level } = statusOf(c);
  return h("a", { class: `chip ${level}`, href: link.child(c.supervisor, c.id), "data-key": keyOf(c), "aria-label": `${childName(c.id)}: ${label}`, title: label },
    icon(level), childName(c.id));
}
