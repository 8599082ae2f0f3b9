// A filterable table of children: a supervision tree by default, and a flat list when sorted.

import { badge, intensityMeter, muted, nodeLink, nothing, searchField, select, shortenable, strategyIcon } from "./components.js";
import { h } from "./dom.js";
import { age, childLabel, childName, describeExit, duration, number } from "./format.js";
import { hostOf, isStale, problemOf, statusOf, supervisorStatusOf } from "./health.js";
import { remember } from "./position.js";
import { link, param, setParam } from "./routes.js";
import { childrenOf, displayNodeOf, isTopLevel, keyOf, notify, store } from "./store.js";
import { columnHeader, sorted } from "./table.js";
import { virtualList } from "./virtual-list.js";

const uptime = (c) => (c.status === "running" && c.started_at && !isStale() ? Math.max(0, age(c.started_at)) : -1);

const unplanned = (c) => c.restart_count - (c.planned_restarts ?? 0);

const columns = [
  { id: "name", title: "Child", value: keyOf },
  { id: "status", title: "Status", value: (c) => statusOf(c).label, cell: (c) => badge(statusOf(c)) },
  { id: "node", title: "Node", value: (c) => hostOf(c) ?? "", cell: (c) => nodeLink(hostOf(c)) },
  { id: "uptime", title: "Uptime", numeric: true, value: uptime, cell: (c) => uptime(c) >= 0 && duration(uptime(c)) },
  { id: "restarts", title: "Restarts", numeric: true, value: unplanned, cell: (c) => number(unplanned(c)) },
  { id: "exit", title: "Last exit", value: (c) => c.last_exit?.at ?? "", cell: (c) => muted(describeExit(c.last_exit)) },
];

const statuses = ["running", "crashing", "starting", "restarting", "stopping", "backoff", "pending", "disconnected", "idle", "passive", "stopped", "exited"];

const rowKey = ({ supervisor, child }) => supervisor?.name ?? keyOf(child);

function hasStatus(c, status) {
  if (status === "problems") return problemOf(c) !== undefined;
  const isCrashing = () => problemOf(c)?.label === "crashing";
  if (status === "crashing") return isCrashing();
  return c.status === status && !(status === "running" && isCrashing());
}

export class ChildTable {
  collapsed = remember("collapsed", new Set());

  /** scope limits the table to {root: supervisor} or {node: name}. */
  constructor(scope, signal) {
    this.scope = scope;
    signal.addEventListener("abort", () => this.list?.destroy());
  }

  render() {
    this.items = this.collect();
    const filter = (label, name, options, values) => select(label, [...options, ...values.map((v) => [v, v])], param(name), (v) => setParam(name, v));
    return [
      h("div", { key: "filters", class: "filters" }, searchField("Filter by name"),
        filter("Filter by status", "status", [["", "All statuses"], ["problems", "With problems"]], statuses),
        !this.scope.node && filter("Filter by node", "node", [["", "All nodes"]], [...store.nodes.keys()])),
      h("div", { key: "table", role: "table", class: "table", "aria-label": "Children", "aria-rowcount": this.items.length + 1, onkeydown: (e) => this.onKey(e) },
        h("div", { role: "rowgroup" }, h("div", { role: "row", class: "row heads" }, columns.map((c) => columnHeader("span", c)))),
        virtualList({ role: "rowgroup", class: "rows" }, { row: (item, i) => this.row(item, i), keyOf: rowKey }, (list) => {
          this.list?.destroy();
          this.list = list;
        })),
      this.items.length === 0 && nothing("No matching children."),
    ];
  }

  afterRender() {
    if (this.list?.element.isConnected) this.list.show(this.items);
  }

  /** Returns the rows, each {supervisor, depth} or {child, depth, label}. */
  collect() {
    const [text, status, node] = [param("q").trim().toLowerCase(), param("status"), this.scope.node ?? param("node")];
    const matches = (c) => (!text || [keyOf(c), childName(c.id)].some((name) => name.toLowerCase().includes(text)))
      && (!node || displayNodeOf(c) === node)
      && (!status || hasStatus(c, status));
    const below = (name, depth) => childrenOf(name).flatMap((c) => {
      const nested = c.type === "supervisor" && store.supervisors.get(keyOf(c));
      if (nested && nested.status !== "stopped") return tree(nested, depth);
      return matches(c) ? [{ child: c, depth, label: childName(c.id) }] : [];
    });
    const tree = (s, depth) => {
      const rows = below(s.name, depth + 1);
      const ownMatch = !node && s.name.toLowerCase().includes(text)
        && (!status || (status === "problems" ? supervisorStatusOf(s).level === "error" : status === "stopped" && s.status === status));
      if (rows.length === 0 && !ownMatch) return [];
      return [{ supervisor: s, depth }, ...(this.collapsed.has(s.name) && !param("sort") ? [] : rows)];
    };
    const rows = this.scope.root ? below(this.scope.root, 0) : [...store.supervisors.values()].filter(isTopLevel)
      .sort((a, b) => (a.status === "stopped") - (b.status === "stopped")).flatMap((s) => tree(s, 0));
    if (!param("sort")) return rows;
    return sorted(rows.flatMap((row) => row.child ?? []), columns).map((child) => ({ child, depth: 0, label: childLabel(child) }));
  }

  row({ supervisor, child, depth, label }, index) {
    const props = { role: "row", "aria-rowindex": index + 2, style: { "--depth": String(depth) } };
    if (supervisor) return this.supervisorRow(supervisor, props);
    return h("div", { ...props, key: keyOf(child), class: `row ${statusOf(child).level}` },
      h("span", { role: "cell", class: "first" }, h("a", { href: link.child(child.supervisor, child.id), class: "name", title: keyOf(child) }, shortenable(label))),
      columns.slice(1).map((c) => h("span", { role: "cell", class: c.numeric && "number" }, c.cell(child))));
  }

  supervisorRow(s, props) {
    const open = !this.collapsed.has(s.name);
    const toggle = () => {
      open ? this.collapsed.add(s.name) : this.collapsed.delete(s.name);
      notify();
    };
    return h("div", { ...props, key: s.name, class: "row supervisor" },
      h("span", { role: "cell", class: "first" },
        h("button", { type: "button", class: "toggle", "aria-expanded": String(open), "aria-label": `Children of ${s.name}`, onclick: toggle }, open ? "▾" : "▸"),
        h("a", { href: link.supervisor(s.name), class: "name", title: s.name }, shortenable(s.name.split("/").at(-1)))),
      h("span", { role: "cell", class: "wide" }, badge(supervisorStatusOf(s)), strategyIcon(s.strategy)),
      h("span", { role: "cell" }, intensityMeter(s)));
  }

  onKey(e) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[e.key];
    const row = e.target.closest(".rows .row");
    if (!step || !row) return;
    e.preventDefault();
    this.list.reveal(Number(row.getAttribute("aria-rowindex")) - 2 + step);
  }
}
