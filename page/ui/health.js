// What is wrong in the cluster, the worst first: where, why, and since when.

import { childOf, childrenOf, cluster, keyOf, once } from "./store.js";
import { h } from "./dom.js";
import { link } from "./routes.js";
import { lastWords } from "./log.js";
import { children, clock, count, exitWords, millis, now, plain, span, statusOf } from "./format.js";

const steady = 30_000; // a child that has run for so long after a crash is well again
const patience = 5000; // for what is on its way: a start, a stop
const alike = 4; // children with the same trouble are told as one from here on

/** troubles are {level, what, why, since, href}; level is bad or odd. */
export const troubles = once(() => {
  const all = [...ofLeader(), ...ofNodes(), ...ofServers(), ...ofSupervisors(), ...ofChildren()];
  return all.sort((a, b) => (a.level === b.level ? 0 : a.level === "bad" ? -1 : 1));
}, 500);

function* ofLeader() {
  if (cluster.connection.state === "live" && !cluster.status.leader) {
    yield { key: "leader", level: "bad", what: `${cluster.status.node} knows no leader`, why: "It is cut off, or a majority of the servers is not up. What else is to be seen here is how it was before; without a majority nothing is started, moved or changed.",
      since: cluster.status.leaderless, href: link.servers() };
  }
}

function* ofNodes() {
  for (const n of cluster.nodes.values()) {
    if (n.status === "down") {
      const why = n.why?.replace(`node ${n.name} was lost: `, "").replace(/^./, (first) => first.toUpperCase());
      yield { key: `n ${n.name}`, level: "bad", what: `Node ${n.name} is lost`, why: `${why ? `${why}. ` : ""}Its children run elsewhere where they can.`, since: n.since, href: link.node(n.name) };
    } else if (n.status === "draining" || n.drained) {
      yield { key: `n ${n.name}`, level: "odd", what: `Node ${n.name} is drained`, why: n.child_count ? `${children(n.child_count)} still there.` : "It takes no children.", since: n.since, href: link.node(n.name) };
    }
  }
}

/** ofServers are servers that don't keep up though their nodes are there. */
function* ofServers() {
  for (const s of cluster.status.peers ?? []) {
    const n = cluster.nodes.get(s.name);
    const still = now() - Math.max(Date.parse(s.since), Date.parse(n?.since ?? 0)); // its node may have come back just now
    if (s.role === "joining") yield { key: `j ${s.id}`, level: "odd", what: `Server ${s.name} joins`, why: s.why, since: s.since, href: link.servers() };
    else if (!s.up && cluster.status.leader && n?.status !== "down" && n?.status !== "left" && still > patience) {
      yield { key: `v ${s.id}`, level: "bad", what: `Server ${s.name} does not keep up`, why: s.why, since: s.since, href: link.servers() };
    }
  }
}

function* ofSupervisors() {
  for (const s of cluster.supervisors.values()) {
    if (s.status === "stopped" && s.reason === "max_restarts_exceeded") {
      yield { key: `s ${s.name}`, level: "bad", what: `Supervisor ${s.name} has stopped`, why: whyStopped(s),
        since: s.since, href: link.supervisor(s.name) };
    }
  }
}

/** whyStopped tells whose crash was one too many. The child went with its supervisor, its log is still there. */
function whyStopped(s) {
  const { max_restarts: max, within } = s.restart_intensity;
  const last = cluster.events.findLast((e) => e.type === "child_stopped" && (e.reason === "error" || e.reason === "normal") && `${childOf(e)}/`.startsWith(`${s.name}/`) && !cluster.supervisors.has(childOf(e)));
  const said = last && lastWords(last);
  return [`Its children ended more than ${count(max, "time")} in ${span(millis(within))}. `,
    last && ["The last one was ", h("a", { href: link.child(last.supervisor, last.child), class: "name" }, childOf(last)), ` on ${last.node}: it ${exitWords(last)}. `], said && `Its last words: ${said}`];
}

function* ofChildren() {
  const groups = new Map();
  for (const c of cluster.children.values()) {
    const t = troubleOf(c);
    if (!t) continue;
    const group = `${c.supervisor} ${c.status} ${t.why}`;
    groups.has(group) ? groups.get(group).push([c, t]) : groups.set(group, [[c, t]]);
  }
  for (const [key, members] of groups) {
    if (members.length < alike) {
      for (const [c, t] of members) yield { ...t, key: keyOf(c), what: `${keyOf(c)} ${t.what}`, where: c.node || c.last, href: link.child(c.supervisor, c.id), why: whyOf(c, t) };
      continue;
    }
    const [c, t] = members[0];
    const since = members.map(([, m]) => m.since).filter(Boolean).sort()[0];
    yield { ...t, key, since, what: `${children(members.length)} of ${c.supervisor}: each ${t.what}`, href: link.supervisor(c.supervisor, "trouble") };
  }
}

/** troubleOf says what is wrong with a child; undefined = nothing. */
export function troubleOf(c) {
  if (c.status === "running" && !c.hanging && c.crashes.length < 2) return;
  const at = now();
  const last = c.last_exit;
  const fresh = last ? at - Date.parse(last.at) : Infinity;
  const said = last && `It ${exitWords(last)}`;
  const streak = streakOf(c);
  const since = streak.since ?? last?.at;
  if (c.hanging) return { level: "bad", what: "does not stop", why: "It should have ended, and its code still runs. Nothing replaces it until it returns.", since };
  if (c.status === "pending") return { level: "bad", what: "waits for a node", why: c.pending_reason, since };
  if (c.status === "backoff") return { level: "bad", what: "crashes", why: said, since, times: streak.times };
  const comesBack = ["restarting", "starting"].includes(c.status) && ["error", "normal"].includes(last?.reason);
  if (streak.times > 1 && (comesBack || (c.status === "running" && at - Date.parse(c.started_at) < steady))) return { level: "bad", what: "crashes", why: said, since, times: streak.times };
  if (["starting", "restarting", "stopping"].includes(c.status) && fresh > patience && fresh < Infinity) {
    return { level: "bad", what: statusOf(c).says, why: said, since, times: streak.times };
  }
}

/** whyOf adds to why a child is in trouble what its command said last. */
function whyOf(c, t) {
  const said = t.why && c.status !== "pending" ? plain(c.last_exit?.output ?? "").trimEnd().split("\n").at(-1).trim() : "";
  return said ? [t.why, ". Its last words: ", said] : t.why;
}

/** streakOf is how often a child has crashed of late, without a steady run between, and since when. */
function streakOf(c) {
  let since;
  let times = 0;
  for (const t of [...c.crashes].reverse()) {
    if (since !== undefined && since - t > 4 * steady) break;
    since = t;
    times++;
  }
  return { since: since && new Date(since).toISOString(), times };
}

/** windowOf is how full a restart window is: for each restart in it, the part of its time that is left. Where a crash too many waits,
each child has a window of its own: the fullest counts for the supervisor. */
export function windowOf(s, c) {
  const within = millis(s.restart_intensity.within);
  const left = (of) => (of.restarts_at ?? []).map((t) => Math.min(1, 1 - (now() - Date.parse(t)) / within)).filter((part) => part > 0); // one may be still to come
  const all = c ? [left(c)] : [left(s), ...(s.restart_intensity.exceeded === "wait" ? childrenOf(s.name).map(left) : [])];
  return { max: s.restart_intensity.max_restarts, within, left: all.reduce((most, one) => (one.length > most.length ? one : most)) };
}

/** silentFor is how long the node that serves the page has not answered, in ms, when that is more than a moment. */
export function silentFor() {
  const { state, since } = cluster.connection;
  const ms = state === "lost" ? Date.now() - since : 0;
  return ms > 1500 ? ms : 0;
}

/** verdict is the whole in a sentence. */
export function verdict(all) {
  if (cluster.loaded && silentFor() > 0) return { mood: "odd", says: `${cluster.status.node} does not answer` };
  const bad = all.filter((t) => t.level === "bad");
  if (!cluster.loaded) return { mood: "moves", says: "Looking at the cluster" };
  if (bad.length === 0) return { mood: "well", says: "All is well" };
  if (bad.length === 1) return { mood: "bad", says: bad[0].what };
  return { mood: "bad", says: `${bad.length} things are wrong` };
}

/** sinceWords says since when something is so. */
export const sinceWords = (t) => (t.since ? `Since ${clock(t.since)}, for ${span(now() - Date.parse(t.since))}` : "");
