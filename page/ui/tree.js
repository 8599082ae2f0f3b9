// Supervisors with their children, as one long list: what a supervisor has comes below it, one step to the right.

import { childrenOf, cluster, keyOf } from "./store.js";
import { h } from "./dom.js";
import { troubleOf } from "./health.js";
import { link } from "./routes.js";
import { glyph, intensity, state, strategy, toNode } from "./components.js";
import { rowsIn } from "./virtual-list.js";
import { exitWords, now, span, tally } from "./format.js";

/** Tree shows the children that keep wants, below root, or below every supervisor. */
export class Tree {
  constructor({ root, keep }) {
    Object.assign(this, { root, keep, closed: new Set(), text: "" });
  }

  see() {
    return h("div", { role: "table", class: "table children", "aria-label": "Children", "aria-rowcount": this.rowCount ?? -1, onkeydown: (e) => this.key(e) },
      h("div", { role: "rowgroup" }, h("div", { role: "row", class: "row heads" },
        ["Child", "State", "Node", "For", "Restarts", "Last end"].map((name) => h("span", { role: "columnheader", key: name }, name)))),
      rowsIn({ role: "rowgroup", class: "rows" }, (item, i) => this.row(item, i), (rows) => (this.rows = rows)));
  }

  after() {
    const items = this.items();
    this.rowCount = items.length + 1;
    this.rows.show(items);
  }

  end() {
    this.rows?.end();
  }

  /** items are the rows there are: supervisors that have something to show, and children. */
  items() {
    const all = [];
    const words = this.text.toLowerCase();
    const whole = !words && !this.keep;
    const add = (name, level) => {
      const s = cluster.supervisors.get(name);
      const at = all.length;
      all.push({ s, name, level, own: childrenOf(name) });
      const open = !this.closed.has(name);
      for (const c of open || !whole ? childrenOf(name) : []) {
        if (c.type === "supervisor") add(keyOf(c), level + 1);
        else if ((!words || keyOf(c).toLowerCase().includes(words)) && (!this.keep || this.keep(c))) all.push({ c, level: level + 1 });
      }
      if (all.length === at + 1 && !whole) all.pop(); // nothing of it is wanted
    };
    if (this.root) {
      add(this.root, -1);
      all.shift(); // it has a page of its own around this
    } else for (const s of cluster.supervisors.values()) if (!s.name.includes("/") && (s.status !== "stopped" || s.reason !== "shutdown")) add(s.name, 0);
    return all;
  }

  row(item, i) {
    const props = { role: "row", "aria-rowindex": i + 2, style: { "--depth": String(item.level) } };
    return item.c ? childRow(item.c, props) : this.supervisorRow(item, props);
  }

  supervisorRow({ s, name, own }, props) {
    const closed = this.closed.has(name);
    const turn = () => {
      closed ? this.closed.delete(name) : this.closed.add(name);
      this.after();
    };
    return h("div", { ...props, key: name, class: "row supervisor" },
      h("span", { role: "cell", class: "first" },
        h("button", { type: "button", class: "turn", "aria-expanded": String(!closed), "aria-label": `Children of ${name}`, onclick: turn }, closed ? "▸" : "▾"),
        h("a", { href: link.supervisor(name), class: "name" }, name)),
      h("span", { role: "cell", class: "wide" }, s && strategy(s.strategy), s?.status === "running" ? tally(own).says : s?.status),
      h("span", { role: "cell", class: "last" }, s && intensity(s)));
  }

  /** key moves between the rows. */
  key(e) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[e.key];
    const row = e.target.closest(".rows .row");
    if (!step || !row) return;
    e.preventDefault();
    const next = Number(row.getAttribute("aria-rowindex")) - 2 + step;
    this.rows.reveal(next);
  }
}

function childRow(c, props) {
  const trouble = troubleOf(c);
  return h("div", { ...props, key: keyOf(c), class: `row ${trouble ? "bad" : ""}` },
    h("span", { role: "cell", class: "first" }, h("a", { href: link.child(c.supervisor, c.id), class: "name" }, c.id)),
    h("span", { role: "cell" }, trouble ? h("span", { class: `state ${trouble.level}` }, glyph(trouble.level), trouble.what) : state(c)),
    h("span", { role: "cell" }, c.node ? toNode(c.node) : trouble && c.last && h("span", { class: "quiet", title: "It ran there last" }, toNode(c.last))),
    h("span", { role: "cell", class: "number" }, c.started_at && c.status === "running" ? span(now() - Date.parse(c.started_at)) : ""),
    h("span", { role: "cell", class: "number" }, String(c.restart_count ?? 0)),
    h("span", { role: "cell", class: "quiet end" }, exitWords(c.last_exit)));
}
