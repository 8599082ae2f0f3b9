// Displays the cluster's list of problems, and labels the states of children, supervisors and nodes. A level is
// ok, busy, warn, error or idle. Only a critical problem in that list gives one of them the level error.

import { h } from "./dom.js";
import { age, capitalize, childCount, count, describeExit, duration, humanize, number, parseDuration, sanitize } from "./format.js";
import { causesOfProblems } from "./lost-hosts.js";
import { link } from "./routes.js";
import { childrenOf, exitNodeOf, inTree, isTopLevel, keyOf, memo, store, workers } from "./store.js";

const recentCrash = 60_000; // the server's definition of "crashing"
const electionGrace = 1500;

export const isUnreachable = () => store.connection === "lost";
export const isLeaderless = () => store.loaded && !store.status.leader && Date.now() - (store.leaderSeenAt ?? 0) > electionGrace;

/** Reports whether the store may be out of date, in which case nothing is shown as healthy. */
export const isStale = () => isUnreachable() || isLeaderless() || (store.loaded && !store.listed);

export const hasFailed = (s) => s.status === "stopped" && ["max_restarts_exceeded", "step_limit_exceeded"].includes(s.reason);

const unknown = { label: "unknown", level: "idle" };
const levels = { running: "ok", exited: "idle", stopped: "idle", idle: "idle", passive: "idle" };

/** Reports whether a per-node child waits for its node, in which case the server does not count it as desired. */
export const awaitsOwnNode = (c) => c.per_node && c.status === "pending" && ["down", "left"].includes(store.nodes.get(c.selector.node)?.status);

/** Returns a child's status as {label, level}. */
export const statusOf = (c) => (isStale() ? unknown : problemOf(c) ?? { label: c.status, level: levels[awaitsOwnNode(c) ? "idle" : c.status] ?? "busy" });

const problemsBy = (field) => memo(() => Map.groupBy(store.problems, (p) => p[field]), () => store.problems);
const [byNode, byApp, bySubject, byKind] = ["node", "supervisor", "subject", "kind"].map(problemsBy);

/** Returns the level of the worst of some problems, or undefined if there are none. */
function worstLevel(list = []) {
  if (list.length === 0) return undefined;
  return list.some((p) => p.severity === "critical") ? "error" : "warn";
}

/** Returns the level for a badge that repeats a problem of the given kind. */
export const kindLevel = (kind) => worstLevel(byKind().get(kind)) ?? "warn";

export const nodeStatusOf = (n) => (isStale() ? unknown
  : { label: drainOf(n)?.finished ? "drained" : n.status, level: worstLevel(byNode().get(n.name)) ?? (n.status === "up" ? "ok" : "idle") });

const maxStaying = 100; // the server lists no more

/** Returns the progress of a node's drain as {finished, text}, or undefined if it is not draining. */
export function drainOf(n) {
  if (n.status !== "draining") return undefined;
  const { child_count: children, per_node_count: perNode = 0, staying = [] } = store.drains.get(n.name) ?? n;
  const moving = children - perNode - staying.length;
  if (moving <= 0) return { finished: true, text: staying.length > 0 ? `drained, except for ${childCount(staying.length)} that cannot move` : "drained" };
  if (staying.length === maxStaying) return { text: `draining; at least ${maxStaying} of ${childCount(children - perNode)} cannot move` };
  return { text: store.drains.has(n.name) ? `draining, ${childCount(moving)} left to move` : "draining" };
}

export function supervisorStatusOf(s) {
  if (isStale()) return unknown;
  const reported = worstLevel(byApp().get(s.name.split("/", 1)[0])?.filter((p) => isTopLevel(s) || inTree(p.subject, s.name)));
  if (s.status === "stopped") return { label: hasFailed(s) ? "failed" : "stopped", level: reported ?? "idle" };
  const counts = s.health;
  const level = reported ?? (counts.desired === 0 ? "idle" : counts.ready < counts.desired ? "busy" : "ok");
  const scheduled = counts.desired + counts.stopped === 0 && childrenOf(s.name).filter((c) => c.schedule).length;
  return { label: scheduled ? `${number(scheduled)} scheduled` : describeCounts(counts, "ready"), level };
}

export const describeCounts = ({ ready, desired, stopped }, noun) => `${number(ready)}/${number(desired)} ${noun}${stopped ? `, ${number(stopped)} stopped` : ""}`;

export const clusterCounts = memo(() => {
  const all = [...store.supervisors.values()].filter(isTopLevel).map((s) => s.health);
  return Object.fromEntries(["ready", "desired", "stopped"].map((name) => [name, all.reduce((sum, c) => sum + c[name], 0)]));
});

/** Returns the subjects by which a problem can name a child: itself, its replica set and its template's supervisor. */
const subjectsOf = (c) => [keyOf(c), `${c.supervisor}/${c.replica_of ?? ""}`, c.supervisor];

/** Only the server knows whether a permanent child's normal exit was premature, and reports a problem if so. */
const isCrash = (c, exit) => exit.reason === "error"
  || (exit.reason === "normal" && c.restart === "permanent" && subjectsOf(c).some((subject) => bySubject().has(subject)));

const hasCrashed = (c) => c.last_exit?.reason === "error" && !c.last_exit.before_change;

/** Describes a child that is not as it should be as {label, level, detail}, or returns undefined. */
export function problemOf(c) {
  const state = unusualState(c);
  return state && { ...state, level: worstLevel(subjectsOf(c).flatMap((subject) => bySubject().get(subject) ?? [])) ?? "warn" };
}

function unusualState(c) {
  const exit = c.last_exit;
  if (c.hanging) return { label: "hanging", detail: "It was stopped, but its code has not returned. It cannot be replaced until then." };
  if (c.unready) return { label: "unready", detail: `It is out of rotation: ${c.unready}` };
  if (awaitsOwnNode(c)) return undefined; // the node is the problem
  if (c.status === "pending") return { label: "pending", detail: c.pending_reason };
  if (c.status === "disconnected") {
    const next = c.replace_after ? `It is replaced after ${c.replace_after}.` : "It is not replaced until the node returns or is released.";
    return { label: "disconnected", detail: `It may still be running on ${c.node}. ${next}` };
  }
  if (c.schedule) {
    const [p] = bySubject().get(keyOf(c)) ?? [];
    return p && { label: humanize(p.kind), detail: capitalize(p.detail) };
  }
  const crashed = exit && !exit.before_change && c.status !== "stopped" && isCrash(c, exit);
  if (!crashed && (c.status !== "backoff" || exit?.reason === "normal")) return undefined;
  if (c.status === "running" && age(exit.at) > recentCrash) return undefined;
  const isolated = c.status === "running" && !bySubject().has(keyOf(c)); // the label of a crash loop must not flap
  const label = levels[c.status] === "idle" ? "failed" : isolated ? "running after a crash" : "crashing";
  return { label, detail: capitalize(describeExit(exit)), output: exit?.output };
}

export const runLevel = (status) => ({ active: "busy", succeeded: "ok", cancelled: "idle", skipped: "warn", missed: "warn" })[status] ?? "error";

/** Returns the list that supnode status prints, as {key, cause, app, subject, level, title, detail, href, since, crash}. */
export const problems = memo(() => {
  if (isUnreachable()) return [];
  const unusual = workers().filter(unusualState).sort((a, b) => hasCrashed(a) - hasCrashed(b)); // a crash explains most, and the last entry wins
  const affected = new Map(unusual.flatMap((c) => subjectsOf(c).map((subject) => [subject, c])));
  const causes = causesOfProblems();
  return store.problems.map((p, i) => {
    const c = affected.get(p.subject) ?? store.children.get(p.subject);
    const n = store.nodes.get(p.node);
    return {
      key: i, cause: causes[i], app: p.supervisor, subject: p.subject, level: worstLevel([p]), title: p.title, detail: detailOf(p),
      href: pageOf(p, c), since: n?.status === "up" ? undefined : n?.since, crash: describeCrash(store.supervisors.get(p.subject), c),
    };
  });
});

/** Returns the problems of a supervisor's tree. */
export const problemsOf = (name) => problems().filter((p) => p.app === name || (p.app && p.subject && inTree(p.subject, name)));

/** Returns the detail of a problem without an opening clause that only repeats its title. */
function detailOf({ title = "", detail, node, subject }) {
  const openings = [title, title.replace(`Node ${node} `, "it "), `${subject} is in a crash loop`, `job ${subject}`];
  const repeated = openings.find((text) => [": ", "; "].some((end) => detail.toLowerCase().startsWith(text.toLowerCase() + end)));
  const rest = repeated ? detail.slice(repeated.length + 2) : detail;
  return node && !title.split(" ").includes(node) ? `${node}: ${rest}` : rest;
}

function pageOf(p, c) {
  if (c) return link.child(c.supervisor, c.id);
  if (p.supervisor) return link.supervisor(p.supervisor);
  return p.node ? link.node(p.node) : p.kind.startsWith("backup") ? link.backups() : link.children();
}

/** Adds what only operators may see to the problem of a supervisor or child: the output of the program. */
function describeCrash(s, c) {
  if (s && hasFailed(s)) return describeFailure(s);
  const exit = c?.last_exit;
  if (!exit || exit.before_change || !isCrash(c, exit)) return undefined;
  return [c.id, exitNodeOf(c) && ` on ${exitNodeOf(c)}`, ` ${describeExit(exit)}`, lastOutput(exit)];
}

export const failureReason = (event) => event?.reason?.replace(`node ${event.node} was lost: `, "") ?? "";

/** Explains why a supervisor exceeded its restart intensity. */
export function describeFailure(s) {
  if (s.reason === "step_limit_exceeded") return "A bug in supnode kept this supervisor in a loop. Its checkpoints were kept.";
  const { max_restarts: max, within } = s.restart_intensity;
  const c = store.lastFailures.get(s.name)?.child;
  return [`More than ${count(max, "restart")} in ${duration(parseDuration(within))}. `,
    c && [h("a", { href: link.child(c.supervisor, c.id), class: "name" }, keyOf(c)), ` ${describeExit(c.last_exit)}`, lastOutput(c.last_exit)]];
}

const lastOutput = (exit) => exit.output && `. Last output: ${sanitize(exit.error_line ?? exit.output).trim()}`;

/** Returns the overall status as {title, level}. */
export function headline() {
  if (isUnreachable()) return { level: "warn", title: `${store.status.node ?? "The node"} is ${store.error.problem?.code ? "unavailable" : "unreachable"}` };
  if (!store.loaded) return { level: "idle", title: "Not connected" };
  const all = problems();
  const worst = all.find((p) => p.level === "error") ?? all[0];
  if (worst) return { level: worst.level, title: all.length === 1 ? worst.title : `${worst.title}, and ${count(all.length - 1, "more problem")}` };
  if (isStale() || !store.problemsKnown) return { level: "idle", title: "Looking for problems" };
  const { ready, desired } = clusterCounts();
  return ready < desired ? { level: "busy", title: `${childCount(desired - ready)} not ready` } : { level: "ok", title: "Cluster is healthy" };
}
