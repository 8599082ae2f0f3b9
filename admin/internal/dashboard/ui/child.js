// A child's status, log, resource usage, runs, checkpoint and spec.

import { childActions } from "./actions.js";
import { can, send, stale } from "./api.js";
import { abbreviated, badge, empty, facts, linkButton, muted, nodeLink, notFound, pageHeader, section, supervisorLink, withCode } from "./components.js";
import { h } from "./dom.js";
import { eventSection } from "./events.js";
import { age, childName, clock, count, describeExit, duration, now, number, preciseDuration, prettyJSON, sanitize, since } from "./format.js";
import { isStale, statusOf } from "./health.js";
import { LogReader } from "./log-reader.js";
import { LogPane } from "./log.js";
import { resource } from "./poll.js";
import { link } from "./routes.js";
import { scheduleActions, scheduleSection } from "./schedules.js";
import { commandOf, eventsOf, exitNodeOf, store } from "./store.js";
import { usageCharts } from "./usage.js";

const maxRuns = 12;

export function childView([supervisor, id], signal) {
  const key = `${supervisor}/${id}`;
  const events = eventSection((e) => e.supervisor === supervisor && e.child === id);
  const log = new LogPane(key, (query) => new LogReader([supervisor, id], query), signal);
  const charts = usageCharts(supervisor, id, signal);
  const schedule = scheduleSection(supervisor, id, signal);
  const checkpoint = resource(2000, signal, async () => can("get-checkpoint") && store.children.has(key)
    && (await send("get-checkpoint", [supervisor, id], { query: stale, signal })).text());
  return {
    title: key,
    render() {
      const c = store.children.get(key);
      const runs = runsOf(key);
      const logSection = () => can("read-logs") && log.render([...new Set(runs.flatMap((r) => r.node ?? []))].sort());
      if (!c && (runs.length === 0 || isStale())) return [notFound(`Child ${key}`), runs.length > 0 && logSection()];
      if (!c) return [pageHeader(["Former child of ", supervisorLink(supervisor)], `${id} has ended`), logSection(), runList(runs), events()];
      return [
        pageHeader(["Child of ", supervisorLink(supervisor)], childName(id), scheduleActions(c),
          c.replica_of && c.behavior === "exec" && can("read-logs") && linkButton("Logs of all replicas", link.logs(supervisor, c.replica_of)), childActions(c)),
        statusLine(c),
        c.last_exit && lastExit(c.last_exit, exitNodeOf(c)),
        c.behavior === "exec" && [logSection(), charts()],
        h("div", { class: "columns" }, c.schedule ? schedule() : runList(runs, c),
          h("div", {}, checkpoint.value && section("Checkpoint", "", h("pre", { class: "checkpoint", tabindex: 0 }, sanitize(checkpoint.value))), spec(c))),
        events(),
      ];
    },
  };
}

function statusLine(c) {
  const status = statusOf(c);
  if (isStale()) return h("p", { class: "status-line" }, badge(status), muted(` (last known status: ${c.status})`));
  return [
    h("p", { class: "status-line" }, badge(status), c.node && [status.label === c.status ? " on " : ", now on ", nodeLink(c.node)],
      status.times > 1 && `, ${count(status.times, "crash", "crashes")}`, ` ${since(status.since ?? (c.status === "running" && c.started_at))}`),
    c.retry_at && h("p", { class: "muted" }, `Next start in ${duration(-age(c.retry_at))}.`),
    status.detail && !("output" in status) && h("p", {}, withCode(status.detail)),
  ];
}

const lastExit = (exit, node) => h("section", { key: "exit", class: "exit", "aria-label": "Last exit" },
  h("p", {}, muted(`Last exit at ${clock(exit.at)}`, node && [" on ", nodeLink(node)], ": "), describeExit(exit)),
  exit.detail?.includes("\n") && h("pre", { tabindex: 0 }, sanitize(exit.detail)),
  exit.output && h("pre", {}, sanitize(exit.output)));

/** Reconstructs a child's runs from the loaded events. A run that never became ready has no start. */
function runsOf(key) {
  const runs = [];
  for (const e of eventsOf(key)) {
    const { id, node, incarnation } = e;
    if (e.type === "child_started" || e.type === "child_restarted") runs.push({ id, node, incarnation, start: e.time });
    if (e.type !== "child_stopped") continue;
    if (runs.length > 0 && runs.at(-1).incarnation === incarnation) runs.at(-1).exit = e;
    else runs.push({ id, node, incarnation, exit: e });
  }
  return runs;
}

function runList(all, c) {
  const runs = all.slice(-maxRuns).reverse();
  const current = c && !isStale() ? c.status : "unknown";
  const length = (r) => (r.start ? (r.exit ? Date.parse(r.exit.time) : now()) - Date.parse(r.start) : 0);
  const longest = Math.max(1, ...runs.map(length));
  // A run on an unreachable node may have ended long before the cluster noticed.
  const isUpperBound = (r) => (r.exit ? r.exit.reason === "node_down" : ["unknown", "disconnected"].includes(current));
  return section("Runs", "", runs.length === 0 ? empty("No recent runs.") : h("ol", { class: "runs" }, runs.map((r) => h("li", { key: r.id },
    h("span", {}, nodeLink(r.node)),
    h("span", { class: `length ${!r.exit && current === "running" ? "on" : ""}`, style: { "--part": String(length(r) / longest) } }),
    h("span", {}, r.start ? `${clock(r.start)}, ${isUpperBound(r) ? "up to " : ""}${preciseDuration(length(r))}` : clock(r.exit.time)),
    h("span", { class: r.exit?.reason === "error" ? "error" : "muted" }, describeExit(r.exit) || current)))));
}

function delivered(c) {
  const { image, bundle, files = {}, volumes } = commandOf(c);
  return [
    ["Image", image && abbreviated(image)],
    ["Bundle", bundle && h("a", { href: link.bundles() }, abbreviated(bundle))],
    ["Secrets", Object.entries(c.secrets ?? {}).map(([variable, name]) => `${variable}: ${name}`).join(", ")],
    ["Files", Object.entries(files).map(([name, f]) => (f.secret ? `${name} (secret ${f.secret})` : name)).join(", ")],
    ["Volumes", volumes?.join(", ")],
  ];
}

const spec = (c) => section("Spec", "",
  facts(
    ...delivered(c),
    ["Behavior", c.behavior], ["Restart", c.restart], ["Selector", typeof c.selector === "string" ? c.selector : prettyJSON(c.selector)],
    ["Replica of", c.replica_of && `${c.replica_of}${c.per_node ? " (per node)" : ""}`], ["Port", c.port], ["Reserved memory", c.reserve?.memory],
    ["After", c.after?.join(", ")], ["Names", c.names?.join(", ")],
    ["Published at", c.publish?.map(p => p.listen + (p.nodes ? ` on ${p.nodes.join(" ")}` : "")).join(", ")],
    ["Labels", Object.entries(c.labels ?? {}).map(pair => pair.join("=")).join(", ")],
    ["On disconnect", c.on_disconnect], ["Replace after", c.replace_after], ["Shutdown timeout", c.shutdown_timeout],
    ["PID", c.pid], ["Incarnation", c.incarnation], ["Restarts", `${number(c.restart_count)}${c.planned_restarts ? ` (${number(c.planned_restarts)} planned)` : ""}`]),
  c.args.length > 0 && h("pre", { tabindex: 0 }, sanitize(c.args.map((arg) => prettyJSON(arg)).join("\n"))));
