// Derives statuses and the list of problems. A level is ok, busy, warn, error or idle.

import { h } from "./dom.js";
import { age, capitalize, childCount, count, describeExit, duration, humanize, number, parseDuration, sanitize } from "./format.js";
import { link, onlyProblems } from "./routes.js";
import { childrenOf, eventsOf, inTree, isTopLevel, keyOf, lastNodeOf, memo, store, workers } from "./store.js";

const recentCrash = 60_000; // the server's definition of "crashing"
const crashLoopGap = 10 * 60_000; // a longer pause between crashes starts a new count
const electionGrace = 1500;
const lagGrace = 5000;
const groupFrom = 4; // this many children with the same problem are listed together

export const isUnreachable = () => store.connection === "lost";
export const isLeaderless = () => store.loaded && !store.status.leader && Date.now() - (store.leaderSeenAt ?? 0) > electionGrace;

/** Reports whether the store may be out of date, in which case nothing is shown as healthy. */
export const isStale = () => isUnreachable() || isLeaderless();

export const hasFailed = (s) => s.status === "stopped" && ["max_restarts_exceeded", "step_limit_exceeded"].includes(s.reason);

const unknown = { label: "unknown", level: "idle" };
const levels = { running: "ok", exited: "idle", stopped: "idle", idle: "idle", passive: "idle" };

/** Reports whether a per-node child waits for its node, in which case the server does not count it as desired. */
export const awaitsOwnNode = (c) => c.per_node && c.status === "pending" && ["down", "left"].includes(store.nodes.get(c.selector.node)?.status);

/** Returns a child's status as {label, level}. */
export const statusOf = (c) => (isStale() ? unknown : problemOf(c) ?? { label: c.status, level: levels[awaitsOwnNode(c) ? "idle" : c.status] ?? "busy" });

export const nodeStatusOf = (n) => (isStale() ? unknown : { label: n.status, level: { up: "ok", down: "error" }[n.status] ?? "warn" });

export function supervisorStatusOf(s) {
  if (isStale()) return unknown;
  if (hasFailed(s)) return { label: "failed", level: "error" };
  if (s.status === "stopped") return { label: "stopped", level: "idle" };
  const counts = countsOf(s);
  const level = counts.ready < counts.desired || counts.crashing > 0 ? "warn" : "ok";
  const scheduled = counts.desired + counts.stopped === 0 && childrenOf(s.name).filter((c) => c.schedule).length;
  return { label: scheduled ? `${number(scheduled)} scheduled` : describeCounts(counts, "ready"), level: counts.desired === 0 && level === "ok" ? "idle" : level };
}

export const describeCounts = ({ ready, desired, stopped }, noun) => `${number(ready)}/${number(desired)} ${noun}${stopped ? `, ${number(stopped)} stopped` : ""}`;

function countsOf(s) {
  if (s.health) return s.health;
  const desired = workers().filter((c) => inTree(c.supervisor, s.name) && levels[c.status] !== "idle"); // an older server
  return { ready: desired.filter((c) => c.status === "running").length, desired: desired.length, stopped: 0 };
}

export const clusterCounts = memo(() => {
  const all = [...store.supervisors.values()].filter(isTopLevel).map(countsOf);
  return Object.fromEntries(["ready", "desired", "stopped"].map((name) => [name, all.reduce((sum, c) => sum + c[name], 0)]));
});

const isCrash = (c, exit) => exit.reason === "error" || (exit.reason === "normal" && c.restart === "permanent");

/** Counts a child's consecutive crashes in the loaded events. */
function crashStreak(c) {
  const streak = { times: 0, since: c.last_exit?.at };
  for (const e of eventsOf(keyOf(c)).toReversed()) {
    if (e.type === "child_started") break; // earlier events belong to a previous child with this ID
    if (e.type !== "child_stopped") continue;
    if (!isCrash(c, e) || Date.parse(streak.since) - Date.parse(e.time) > crashLoopGap) break;
    Object.assign(streak, { times: streak.times + 1, since: e.time });
  }
  return streak;
}

/** Returns a child's problem as {label, level, detail, since, times}, or undefined. */
export function problemOf(c) {
  const exit = c.last_exit;
  if (c.hanging) return { label: "hanging", level: "error", detail: "It was stopped, but its code has not returned. It cannot be replaced until then." };
  if (c.unready) return { label: "unready", level: "warn", detail: `It is out of rotation: ${c.unready}` };
  if (awaitsOwnNode(c)) return undefined; // the node is the problem
  if (c.status === "pending") return { label: "pending", level: c.per_node ? "warn" : "error", detail: c.pending_reason, since: exit?.at };
  if (c.status === "disconnected") {
    const next = c.replace_after ? `It is replaced after ${c.replace_after}.` : "It is not replaced until the node returns or is released.";
    return { label: "disconnected", level: "warn", detail: `It may still be running on ${c.node}. ${next}`, since: store.nodes.get(c.node)?.since };
  }
  if (c.schedule) return scheduleProblem(store.schedules.get(keyOf(c)));
  const crashed = exit && !exit.before_change && c.status !== "stopped" && isCrash(c, exit);
  if (!crashed && c.status !== "backoff") return undefined;
  const cause = { detail: capitalize(describeExit(exit)), output: exit?.output };
  if (levels[c.status] === "idle") return { label: "failed", level: "error", since: exit.at, ...cause };
  if (c.status === "running" && age(exit.at) > recentCrash) return undefined;
  const streak = crashStreak(c);
  const isolated = c.status === "running" && streak.times < 2;
  return { ...(isolated ? { label: "running after a crash", level: "warn" } : { label: "crashing", level: "error" }), ...cause, ...streak };
}

export const runLevel = (status) => ({ active: "busy", succeeded: "ok", cancelled: "idle", skipped: "warn", missed: "warn" })[status] ?? "error";

function scheduleProblem(s) {
  if (s?.waiting) return { label: "waiting", level: "warn", detail: `The current run is waiting: ${s.waiting}` };
  if (!s || s.paused) return undefined;
  if (s.blocked) return { label: "blocked", level: "error", detail: capitalize(s.blocked) };
  const run = s.last_run;
  if (s.failure) return { label: "failing", level: "error", detail: `Last run: ${s.failure}`, since: run.ended_at };
  if (run && runLevel(run.status) === "error") { // the leader runs an older version
    return { label: "failing", level: "error", detail: `Last run: ${humanize(run.status)}${run.exit ? ` (${run.exit})` : ""}`, since: run.ended_at };
  }
  return s.overdue && { label: "overdue", level: "warn", detail: `A successful run is ${duration(parseDuration(s.overdue))} late.` };
}

/** Returns the problems that supnode status lists too. */
export const problems = () => findings().filter((p) => p.listed);

/** Returns what else needs attention, such as a drained node or one unready replica. */
export const notices = () => findings().filter((p) => !p.listed);

/** Returns both, errors first, as {key, level, listed, title, detail, href, node, since, times}. */
const findings = memo(() => {
  if (isUnreachable()) return [];
  if (isLeaderless()) return [noLeader(), ...reportedProblems((p) => p.kind !== "unreachable" && !outageKinds.includes(p.kind))];
  return [...nodeProblems(), ...reportedProblems(needsOwnEntry), ...serverProblems(), ...supervisorProblems(), ...childProblems()]
    .sort((a, b) => (b.level === "error") - (a.level === "error"));
});

const noLeader = () => ({
  key: "leader", listed: true, level: "error", title: `${store.status.node} cannot reach a leader`, href: link.servers(),
  detail: "The cluster has lost quorum, or this node is partitioned. On nodes without a leader, children stop within "
    + `${store.cluster.lease_ttl} unless they use on_disconnect: keep.`,
});

function* nodeProblems() {
  for (const n of store.nodes.values()) {
    const common = { key: `node ${n.name}`, since: n.since, href: link.node(n.name) };
    if (n.status === "down") {
      const failure = store.events.findLast((e) => e.type === "node_failure_detected" && e.node === n.name);
      const orphans = n.orphans?.length && `${count(n.orphans.length, "replaced command")} may still be running there.`;
      yield { ...common, listed: true, level: "error", title: `Node ${n.name} is down`, detail: [capitalize(failureReason(failure)), orphans].filter(Boolean).join(". ") };
    } else if (n.status === "left" && n.role !== "agent") {
      yield { ...common, level: "warn", title: `Server ${n.name} has left`, detail: "The cluster tolerates fewer failures until it is restarted." };
    } else if (n.status === "draining") {
      const remaining = n.child_count - (n.per_node_count ?? 0);
      yield { ...common, level: "warn", title: `Node ${n.name} is ${remaining ? "draining" : "drained"}`,
        detail: remaining ? `${childCount(remaining)} remaining.` : "It accepts no children." };
    }
  }
}

// The dashboard finds these kinds by itself, sooner and in more detail.
const derivedKinds = ["no_leader", "node_down"];
const outageKinds = ["service_down", "crash_loop"];

/** Reports whether a reported outage begins with the name of a child, of its replica set or of its template. */
const concerns = (p, c) => outageKinds.includes(p.kind)
  && [keyOf(c), `${c.supervisor}/${c.replica_of}`, c.supervisor].some((name) => p.detail.startsWith(`${name} is `));

const isListed = (c) => store.problems.some((p) => concerns(p, c));

/** Reports whether a reported problem still applies and no entry of a child or supervisor describes it. */
function needsOwnEntry(p) {
  const { kind, supervisor } = p;
  if (!outageKinds.includes(kind)) return true;
  const s = store.supervisors.get(supervisor);
  const children = workers().filter((c) => inTree(c.supervisor, supervisor));
  if (!s || hasFailed(s) || children.some((c) => concerns(p, c) && problemOf(c))) return false;
  if (kind === "service_down") return countsOf(s).ready < countsOf(s).desired;
  return children.some((c) => c.status === "running" && c.last_exit && !c.last_exit.before_change && isCrash(c, c.last_exit));
}

/** Returns the problems that supnode status lists, except for those of nodes that have gone down since. */
const reportedProblems = (keep) => store.problems.filter((p) => !derivedKinds.includes(p.kind) && keep(p)
  && !["down", "left"].includes(store.nodes.get(p.node)?.status)).map((p, i) => ({
  key: `reported ${i}`, listed: true, level: p.severity === "critical" ? "error" : "warn",
  title: `${p.node ? `Node ${p.node}` : p.supervisor}: ${humanize(p.kind)}`, detail: capitalize(p.detail),
  href: p.supervisor ? link.supervisor(p.supervisor) : link.node(p.node),
}));

export const failureReason = (event) => event?.reason?.replace(`node ${event.node} was lost: `, "") ?? "";

function* serverProblems() {
  for (const s of store.status.peers ?? []) {
    const n = store.nodes.get(s.name);
    const common = { key: `server ${s.id}`, detail: s.why, since: s.since, href: link.servers() };
    if (s.role === "joining") {
      yield { ...common, level: "warn", title: `Server ${s.name} is joining` };
    } else if (!s.up && !["down", "left"].includes(n?.status) && Math.min(age(s.since), age(n?.since ?? s.since)) > lagGrace) {
      yield { ...common, level: "error", title: `Server ${s.name} is unhealthy` };
    }
  }
}

function* supervisorProblems() {
  for (const s of store.supervisors.values()) {
    const common = { key: `supervisor ${s.name}`, href: link.supervisor(s.name) };
    if (hasFailed(s)) {
      yield { ...common, listed: isTopLevel(s), level: "error", title: `Supervisor ${s.name} failed`, detail: describeFailure(s), since: store.lastFailures.get(s.name)?.child?.last_exit.at };
    } else if (s.rollout?.waiting) {
      yield { ...common, level: "warn", title: `The rollout of ${s.name} is waiting`, detail: `${s.rollout.waiting}.`, since: s.rollout.started_at };
    } else if (s.mixed_versions && !["running", "failed"].includes(s.rollout?.status)) {
      yield { ...common, level: "warn", title: `${s.name} has mixed versions`, detail: "An apply has changed only some children. Apply a manifest or roll back." };
    } else if (s.status !== "stopped" && s.rollout?.status === "failed" && isTopLevel(s)) {
      yield { ...common, level: "warn", title: `The last rollout of ${s.name} failed`, detail: `${s.rollout.done} of ${childCount(s.rollout.total)} updated.`, since: s.rollout.ended_at };
    }
  }
}

/** Explains why a supervisor exceeded its restart intensity. */
export function describeFailure(s) {
  if (s.reason === "step_limit_exceeded") return "A bug in supnode kept this supervisor in a loop. Its checkpoints were kept.";
  const { max_restarts: max, within } = s.restart_intensity;
  const c = store.lastFailures.get(s.name)?.child;
  return [`More than ${count(max, "restart")} in ${duration(parseDuration(within))}. `,
    c && [h("a", { href: link.child(c.supervisor, c.id), class: "name" }, keyOf(c)), ` ${describeExit(c.last_exit)}`, lastOutput(c.last_exit)]];
}

function lastOutput({ output = "" }) {
  const line = sanitize(output).trimEnd().split("\n").at(-1).trim();
  return line && `. Last output: ${line}`;
}

function* childProblems() {
  const affected = [...store.children.values()].map((c) => [c, problemOf(c)]).filter(([, p]) => p);
  for (const [key, group] of Map.groupBy(affected, ([c, p]) => `${c.supervisor} ${p.label} ${p.detail}`)) {
    if (group.length >= groupFrom) {
      const [[c, { level, label, detail }]] = group;
      yield { key, level, detail, listed: group.some(([child]) => isListed(child)), title: `${childCount(group.length)} of ${c.supervisor} ${predicate(label, "are")}`,
        since: group.map(([, p]) => p.since).sort()[0], href: onlyProblems(link.supervisor(c.supervisor)) };
      continue;
    }
    for (const [c, p] of group) {
      yield { ...p, key: keyOf(c), listed: isListed(c), title: `${keyOf(c)} ${predicate(p.label, "is")}`, detail: [p.detail, lastOutput(p)],
        node: c.status !== "pending" && lastNodeOf(c), href: link.child(c.supervisor, c.id) };
    }
  }
}

const predicate = (label, verb) => (label === "failed" ? label : `${verb} ${label}`);

/** Returns the overall status as {title, level}. */
export function headline() {
  if (isUnreachable()) return { level: "warn", title: `${store.status.node ?? "The node"} is ${store.error.problem?.code ? "unavailable" : "unreachable"}` };
  if (!store.loaded) return { level: "idle", title: "Not connected" };
  const all = findings();
  const counts = [[problems().length, "problem"], [notices().length, "notice"]].filter(([n]) => n > 0).map((args) => count(...args));
  if (all.length > 0) return { level: all[0].level, title: all.length === 1 ? all[0].title : counts.join(", ") };
  const { ready, desired } = clusterCounts();
  return ready < desired ? { level: "busy", title: `${childCount(desired - ready)} not ready` } : { level: "ok", title: "Cluster is healthy" };
}
