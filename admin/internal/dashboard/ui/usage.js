// CPU and memory of commands and hosts: the usage page, totals for detail pages, meters and charts.

import { can, get } from "./api.js";
import { childLink, empty, errorMessage, muted, nodeLink, pageHeader, section, select } from "./components.js";
import { h } from "./dom.js";
import { bytes, clock, count, number, percent, sanitize } from "./format.js";
import { refreshNow, resource } from "./poll.js";
import { param, setParam } from "./routes.js";
import { eventKey, isTopLevel, store } from "./store.js";
import { table } from "./table.js";

const interval = 2500;
const hostInterval = 5000; // each poll asks every node
const limit = 100;
const nearlyFull = 0.9;

const usage = (signal, query, every = interval) => resource(every, signal, () => can("get-usage") && get(["v1", "usage"], query()));
const sum = (nodes, field) => nodes.reduce((total, n) => total + (n[field] ?? 0), 0);

function describeTotal(nodes = []) {
  const missing = nodes.filter((n) => n.error).map((n) => n.node);
  return [
    sum(nodes, "commands") > 0 && `${percent(sum(nodes, "cpu"))} CPU and ${bytes(sum(nodes, "memory_bytes"))} in ${count(sum(nodes, "commands"), "command")}`,
    missing.length > 0 && `no data from ${missing.join(", ")}`,
  ].filter(Boolean).join("; ");
}

/** Returns a function that describes the total usage of the commands that match a filter. */
export function usageTotal(filter, signal) {
  const latest = usage(signal, () => ({ ...filter, limit: 1 }));
  return () => describeTotal(latest.value?.nodes);
}

/** Returns a function that renders the CPU, memory and disk of a node's host. */
export function hostMeters(filter, signal) {
  const latest = usage(signal, () => ({ ...filter, hosts_only: true }), hostInterval);
  return (name) => {
    const host = latest.value?.nodes?.find((n) => n.node === name)?.host;
    return host && h("ul", { key: "host", class: "host muted", "aria-label": `Host of ${name}` },
      meter("CPU", host.cpu, host.cores, count(host.cores, "core")),
      meter("Memory", host.memory_bytes, host.memory_total_bytes, bytes(host.memory_total_bytes)),
      meter("Disk", host.disk_bytes, host.disk_total_bytes, bytes(host.disk_total_bytes)));
  };
}

const meter = (label, used, total, of) => total > 0 && h("li", { key: label, class: `memory ${used > nearlyFull * total ? "full" : ""}` },
  h("span", {}, label), h("i", { class: "bar", style: { "--left": (used / total).toFixed(2) } }), `${Math.round((100 * used) / total)}% of ${of}`);

const columns = [
  { id: "name", title: "Command", value: eventKey, cell: (c) => childLink(c.supervisor, c.child) },
  { title: "Node", cell: (c) => nodeLink(c.node) },
  { id: "cpu", title: "CPU", numeric: true, value: (c) => c.cpu, cell: (c) => percent(c.cpu) },
  { id: "memory", title: "Memory", numeric: true, value: (c) => c.memory_bytes, cell: (c) => bytes(c.memory_bytes) },
];

export function usageView(_, signal) {
  const sortKey = () => columns.find((c) => c.id === param("sort").replace(/^-/, ""))?.id ?? "cpu";
  const latest = usage(signal, () => ({ node: param("node"), supervisor: param("supervisor"), sort: sortKey(), limit }));
  const filter = (name, values) => select(`Filter by ${name}`, [["", `All ${name}s`], ...values.map((v) => [v, v])], param(name), (v) => {
    setParam(name, v);
    refreshNow();
  });
  return {
    title: "Usage",
    render() {
      const { commands = [], nodes = [] } = latest.value ?? {};
      return [
        pageHeader("", "Usage"),
        h("div", { class: "filters" },
          filter("supervisor", [...store.supervisors.values()].filter((s) => isTopLevel(s) && s.status !== "stopped").map((s) => s.name)),
          filter("node", [...store.nodes.keys()]), muted(describeTotal(nodes))),
        errorMessage(latest.error),
        table("Commands", columns, commands, (c) => `${eventKey(c)} ${c.node}`),
        empty(sum(nodes, "commands") > commands.length && `Showing the top ${number(limit)} by ${sortKey()}. `,
          "Figures include each command's descendants. 100% is one core."),
      ];
    },
  };
}

/** Returns a function that renders the charts of a command's current run. */
export function usageCharts(supervisor, child, signal) {
  const latest = usage(signal, () => ({ supervisor, child, history: true }));
  return () => {
    const command = latest.value?.commands?.find((c) => c.incarnation === store.children.get(eventKey(c))?.incarnation);
    if (!command) return "";
    const samples = command.history?.length ? command.history : [command];
    return section("Usage", muted(command.status && `${sanitize(command.status)}, `, count(command.processes, "process", "processes")),
      h("div", { class: "charts" }, chart("CPU", samples, (s) => s.cpu, percent, 0.05), chart("Memory", samples, (s) => s.memory_bytes, bytes, 1 << 20)));
  };
}

/** An area chart from zero. minScale keeps noise from looking like load. */
function chart(title, samples, valueOf, format, minScale) {
  const peak = Math.max(...samples.map(valueOf));
  const [from, to] = [samples[0], samples.at(-1)].map((s) => Date.parse(s.time));
  const y = (s) => (100 - (90 * valueOf(s)) / Math.max(peak, minScale)).toFixed(1);
  const points = [...samples.map((s) => `${((100 * (Date.parse(s.time) - from)) / (to - from || 1)).toFixed(1)},${y(s)}`), `100,${y(samples.at(-1))}`].join(" ");
  return h("figure", { class: "chart" },
    h("figcaption", { class: "head" }, h("span", {}, `${title} `, h("b", {}, format(valueOf(samples.at(-1))))), muted(`peak ${format(peak)}`)),
    h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title} since ${clock(from)}` },
      h("polygon", { points: `0,100 ${points} 100,100` }), h("polyline", { points })),
    h("div", { class: "head" }, h("time", {}, clock(from)), h("time", {}, clock(to))));
}
