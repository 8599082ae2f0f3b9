// What the page knows of the cluster. sync.js fills it; everything else reads it.

const maxEvents = 20_000; // that are kept; the oldest go first
const crashMemory = 10 * 60_000; // how long a crash is remembered with its child, in ms

export const cluster = {
  loaded: false,
  connection: { state: "connecting", since: Date.now() }, // connecting, live, lost, refused
  status: {}, // of the node that serves this page
  access: { role: "viewer" },
  nodes: new Map(),
  supervisors: new Map(), // with .since, when it is known since when it has its status
  children: new Map(), // by SUP/ID, in start order
  events: [],
  version: 0, // rises with every change of the above
};

const watchers = new Set();
let told = false;

/** watch calls see after changes, once for all of a frame. */
export function watch(see) {
  watchers.add(see);
  return () => watchers.delete(see);
}

export function changed() {
  cluster.version++;
  if (told) return;
  told = true;
  const tell = () => {
    told = false;
    for (const see of watchers) see();
  };
  document.hidden ? setTimeout(tell, 500) : requestAnimationFrame(tell); // a hidden page has no frames, but a title
}

export const keyOf = (c) => `${c.supervisor}/${c.id}`;
export const childOf = (e) => `${e.supervisor}/${e.child}`; // that an event is about

// What of a child's record is kept for all of them.
const fields = ["id", "supervisor", "type", "behavior", "status", "pending_reason", "node", "incarnation", "restart_count", "started_at",
  "last_exit", "hanging", "retry_at", "restart", "restarts_at"];

/** child makes the page's record of a child from the API's; what the events told stays. */
export function child(info, index) {
  const was = cluster.children.get(keyOf(info));
  const c = { last: "", crashes: [], ...(was && { last: was.last, crashes: was.crashes }), index };
  for (const name of fields) if (info[name] !== undefined) c[name] = info[name];
  c.last = info.node || c.last;
  return c;
}

/** replaceChildren takes a list of all children. What events have told since is newer. */
export function replaceChildren(list, index) {
  const next = new Map();
  for (const info of list) {
    const was = cluster.children.get(keyOf(info));
    next.set(keyOf(info), was && was.index > index ? was : child(info, index));
  }
  for (const [key, c] of cluster.children) if (c.index > index && !next.has(key)) next.set(key, c);
  cluster.children = next;
  changed();
}

/** record adds an event to the history and makes the cluster as it says; what was read later knows better. */
export function record(e) {
  const last = cluster.events.at(-1);
  if (last && e.id <= last.id) return;
  cluster.events.push(e);
  if (cluster.events.length > maxEvents) cluster.events.splice(0, maxEvents / 10);
  happened[e.type]?.(e);
  changed();
}

function runs(e) {
  const key = childOf(e);
  let c = cluster.children.get(key);
  if (!c) {
    if (!cluster.loaded) return; // the past of somebody who is gone
    c = child({ supervisor: e.supervisor, id: e.child, restart_count: 0, behavior: "" }, 0);
    cluster.children.set(key, c);
  }
  c.last = e.node ?? "";
  if (e.index <= c.index) return;
  Object.assign(c, { index: e.index, status: "running", node: e.node, incarnation: e.incarnation, started_at: e.time, hanging: false, retry_at: undefined });
  if (e.attempt) c.restart_count = e.attempt;
}

// What a node is after an event.
const becomes = { node_failure_detected: "down", node_joined: "up", node_left: "left", node_draining: "draining", node_undrained: "up" };

const happened = {
  child_started: runs,
  child_restarted: runs,
  child_stopped(e) {
    const c = cluster.children.get(childOf(e));
    if (!c) return;
    const at = Date.parse(e.time);
    if (crashed(c, e)) c.crashes = [...c.crashes.filter((t) => t > at - crashMemory), at];
    c.last = e.node ?? c.last;
    if (e.index <= c.index) return;
    Object.assign(c, { index: e.index, status: "restarting", node: undefined, last_exit: { reason: e.reason, detail: e.exit, at: e.time } });
  },
  child_migrated(e) {
    const start = cluster.events.findLast((o) => o.type === "child_restarted" && childOf(o) === childOf(e));
    if (start?.incarnation !== e.incarnation) return;
    start.from_node = e.from_node; // told as one
    cluster.events.pop();
  },
  child_hanging(e) {
    const c = cluster.children.get(childOf(e));
    if (c && e.index > c.index) c.hanging = true;
  },
  node_failure_detected: turns,
  node_joined: turns,
  node_left: turns,
  node_draining: turns,
  node_undrained: turns,
  leader_changed(e) {
    if (e.index <= (cluster.nodes.index ?? 0)) return;
    for (const n of cluster.nodes.values()) {
      if (n.name === e.leader) n.role = "leader";
      else if (n.role === "leader") n.role = "follower";
    }
  },
  supervisor_stopped(e) {
    const s = cluster.supervisors.get(e.supervisor);
    if (!s) return;
    s.since = e.time;
    if (e.index > (cluster.supervisors.index ?? 0)) Object.assign(s, { status: "stopped", reason: e.reason });
  },
};

/** recordEarlier adds events that were before all that are known, and takes from them what later ones did not say. */
export function recordEarlier(events) {
  const older = events.filter((e) => e.id < (cluster.events[0]?.id ?? Infinity));
  cluster.events.unshift(...older.filter((e) => e.type !== "child_migrated"));
  for (const e of older.reverse()) {
    const n = cluster.nodes.get(e.node);
    if (n && !n.since && becomes[e.type] === n.status) Object.assign(n, { since: e.time, why: e.reason });
    const c = e.type === "child_stopped" && cluster.children.get(childOf(e));
    if (!c) continue;
    c.last ||= e.node ?? "";
    if (crashed(c, e) && Date.parse(e.time) > Date.now() - crashMemory) c.crashes = [Date.parse(e.time), ...c.crashes];
  }
  changed();
  return older.length;
}

const crashed = (c, e) => e.reason === "error" || (e.reason === "normal" && c.restart === "permanent");

function turns(e) {
  const n = cluster.nodes.get(e.node);
  if (!n) return;
  const status = becomes[e.type];
  n.since = e.time; // since when it is so
  n.why = e.reason;
  if (e.index > (cluster.nodes.index ?? 0)) n.status = status;
}

/** once makes a function of what is known that is carried out once for each version of it. */
export function once(of, lasts = Infinity) {
  let version;
  let at;
  let answer;
  return () => {
    if (version !== cluster.version || performance.now() - at > lasts) [version, at, answer] = [cluster.version, performance.now(), of()];
    return answer;
  };
}

const bySupervisor = once(() => Map.groupBy(cluster.children.values(), (c) => c.supervisor));

/** childrenOf are the children of a supervisor, in start order; of all levels when deep. */
export function childrenOf(name, deep) {
  const own = bySupervisor().get(name) ?? [];
  return deep ? own.flatMap((c) => (c.type === "supervisor" ? [c, ...childrenOf(keyOf(c), true)] : [c])) : own;
}

/** workers are all children that are not supervisors. */
export const workers = once(() => [...cluster.children.values()].filter((c) => c.type !== "supervisor"));

/** place is where a child is shown: where it runs, or ran last while it comes back; "" = nowhere. */
export function place(c) {
  if (c.node) return c.node;
  const last = cluster.nodes.get(c.last);
  return last && (last.status === "up" || last.status === "draining") && c.status !== "pending" ? c.last : "";
}
