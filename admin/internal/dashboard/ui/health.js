// Displays the cluster's list of problems, and labels the states of children, supervisors and nodes. A level is
// ok, busy, warn, error or idle. Only a critical problem in that list gives one of them the level error.

import { isLimited } from "./api.js";
import { h } from "./dom.js";
import { age, capitalize, childCount, count, describeExit, duration, humanize, inWords, number, parseDuration, sanitize } from "./format.js";
import { causesOfProblems } from "./lost-hosts.js";
import { link } from "./routes.js";
import { appOf, childrenOf, exitNodeOf, inTree, isTopLevel, keyOf, memo, serviceOf, store, workers } from "./store.js";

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

/** Returns the node of a child, also while it waits for its restart after a crash. */
export const hostOf = (c) => c.node ?? (["backoff", "restarting"].includes(c.status) && c.last_exit ? exitNodeOf(c) : undefined);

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
  const reported = worstLevel(byApp().get(appOf(s.name))?.filter((p) => isTopLevel(s) || inTree(p.subject, s.name)));
  const note = s.maintenance ? ", in maintenance" : "";
  if (s.status === "stopped") return { label: `${hasFailed(s) ? "failed" : "stopped"}${note}`, level: reported ?? "idle" };
  const counts = countsOf(s);
  const level = reported ?? (note ? "warn" : counts.desired === 0 ? "idle" : counts.ready < counts.desired ? "busy" : "ok");
  const scheduled = counts.desired + counts.stopped === 0 && childrenOf(s.name).filter((c) => c.schedule).length;
  return { label: `${scheduled ? `${number(scheduled)} scheduled` : describeCounts(counts, "ready")}${note}`, level };
}

const isReported = (subject, kind) => bySubject().get(subject)?.some((p) => p.kind === kind) ?? false;
const isLooping = (c) => isReported(keyOf(c), "crash_loop");

/** Reports whether a child is ready. It is not between two crashes of its own or of its restart group. */
export const isReady = (c) => c.status === "running" && !c.unready && !isLooping(c)
  && !(loopingApps().has(appOf(c.supervisor)) && isReported(serviceOf(c), "service_down"));

const loopingApps = memo(() => new Set(byKind().get("crash_loop")?.map((p) => p.supervisor)), () => store.problems);
const workersByApp = memo(() => Map.groupBy(workers(), (c) => appOf(c.supervisor)), () => store.children);

/** Returns the workers in a supervisor's tree. */
export const workersIn = (name) => workersByApp().get(appOf(name))?.filter((c) => inTree(c.supervisor, name)) ?? [];

/** Returns the server's counts, which take a child in a crash loop for ready whenever it happens to run. */
function countsOf({ name, health }) {
  if (!loopingApps().has(appOf(name))) return health;
  return { ...health, ready: Math.min(health.desired, workersIn(name).filter((c) => !c.schedule && isReady(c)).length) };
}

export const describeCounts = ({ ready, desired, stopped }, noun) => `${number(ready)}/${number(desired)} ${noun}${stopped ? `, ${number(stopped)} stopped` : ""}`;

export const clusterCounts = memo(() => {
  const all = [...store.supervisors.values()].filter(isTopLevel).map(countsOf);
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

/** Reports whether a child has crashed with its current spec, and has not recovered yet. */
export function showsCrash(c) {
  const exit = c.last_exit;
  if (!exit || exit.before_change || c.status === "stopped" || c.schedule || !isCrash(c, exit)) return false;
  return c.status !== "running" || age(exit.at) <= recentCrash || isLooping(c);
}

function unusualState(c) {
  const exit = c.last_exit;
  if (c.hanging) return { label: "hanging", detail: "It was stopped, but its code has not returned. It cannot be replaced until then." };
  if (c.unready) return { label: "unready", detail: `It is out of rotation: ${c.unready}` };
  if (awaitsOwnNode(c)) return undefined; // the node is the problem
  if (c.status === "pending") return { label: "pending", detail: c.pending_reason && capitalize(inWords(c.pending_reason)) };
  if (c.status === "disconnected") {
    const next = c.replace_after ? `It is replaced after ${c.replace_after}.` : "It is not replaced until the node returns or is released.";
    return { label: "disconnected", detail: `It may still be running on ${c.node}. ${next}` };
  }
  if (c.schedule) {
    const [p] = bySubject().get(keyOf(c)) ?? [];
    return p && { label: humanize(p.kind), detail: capitalize(p.detail) };
  }
  if (!showsCrash(c) && (c.status !== "backoff" || exit?.reason === "normal")) return undefined;
  const isolated = c.status === "running" && !bySubject().has(keyOf(c)); // the label of a crash loop must not flap
  const label = levels[c.status] === "idle" ? "failed" : isolated ? "running after a crash" : "crashing";
  return { label, detail: capitalize(describeExit(exit)), output: exit?.output };
}

export const runLevel = (status) => ({ active: "busy", succeeded: "ok", cancelled: "idle", skipped: "warn", missed: "warn" })[status] ?? "error";

/**
 * Returns the list that supnode status prints, as {key, kind, cause, app, subject, level, title, detail, href, since, crash}.
 * The crash loops of a service and the shortfall that they cause become one entry.
 */
export const problems = memo(() => {
  if (isUnreachable()) return [];
  const unusual = workers().filter(unusualState).sort((a, b) => hasCrashed(a) - hasCrashed(b)); // a crash explains most, and the last entry wins
  const affected = new Map(unusual.flatMap((c) => subjectsOf(c).map((subject) => [subject, c])));
  const causes = causesOfProblems();
  const loops = Map.groupBy(byKind().get("crash_loop") ?? [], loopingService);
  const hasShortfall = (service) => shortfallKinds.some((kind) => isReported(service, kind));
  return store.problems.flatMap((p, i) => {
    const subject = p.kind === "crash_loop" ? loopingService(p) : p.subject;
    const merged = p.kind === "crash_loop" || shortfallKinds.includes(p.kind) ? loops.get(subject) ?? [] : [];
    if (p.kind === "crash_loop" && (hasShortfall(subject) || p !== merged[0])) return [];
    const c = store.children.get(merged[0]?.subject) ?? affected.get(p.subject) ?? store.children.get(p.subject);
    const n = store.nodes.get(p.node);
    return {
      key: i, kind: p.kind, cause: causes[i], app: p.supervisor, subject: p.subject, level: worstLevel([p]),
      title: p.kind === "crash_loop" && merged.length > 1 ? `${subject} is crashing` : p.title,
      detail: merged.length > 0 ? describeLoops(p, merged, c) : detailOf(p),
      href: pageOf(p, c), since: n?.status === "up" ? undefined : n?.since, crash: describeCrash(store.supervisors.get(p.subject), c),
    };
  });
});

const shortfallKinds = ["service_down", "degraded"];

/** Returns the subject of the shortfall that a crash loop can cause. */
function loopingService({ subject }) {
  const c = store.children.get(subject);
  if (!c) return subject;
  return store.supervisors.get(c.supervisor)?.strategy === "simple_one_for_one" ? c.supervisor : serviceOf(c);
}

/** Describes the crash loops that a problem stands for. c is the child of the first. */
function describeLoops(p, [first, ...others], c) {
  const who = others.length > 0 ? `${c.id} and ${count(others.length, "other replica")} are` : `${c?.id ?? first.subject} is`;
  const text = p === first && others.length === 0 ? detailOf(first) : `${who} in a crash loop: ${detailOf(first)}`;
  const hasOtherCause = p !== first && !p.detail.includes(": last exit of "); // such as a replica without a node
  return hasOtherCause && p.subject !== first.subject ? `${detailOf(p)}; ${text}` : text;
}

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
  // The list may take a while to say so.
  if (isLeaderless() && !byKind().has("no_leader")) return { level: "error", title: `${store.status.node} cannot reach a leader` };
  const worst = all.find((p) => p.level === "error") ?? all[0];
  if (worst) return { level: worst.level, title: all.length === 1 ? worst.title : `${worst.title}, and ${count(all.length - 1, "more problem")}` };
  if (isStale() || !store.problemsKnown) return { level: "idle", title: "Looking for problems" };
  const { ready, desired } = clusterCounts();
  if (ready < desired) return { level: "busy", title: `${childCount(desired - ready)} not ready` };
  return { level: "ok", title: isLimited() ? "Your apps are healthy" : "Cluster is healthy" };
}
