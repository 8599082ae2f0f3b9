// The dashboard's copy of the cluster state. sync.js writes it and the views read it.

export const store = { version: 0, clockSkew: 0 };

const subscribers = new Set();
let scheduled = false;

/** Discards all cluster data and aborts the requests in flight. */
export function reset(connection = "connecting") {
  store.session?.abort();
  Object.assign(store, {
    session: new AbortController(),
    connection, // connecting, live, lost or unauthorized
    error: undefined, // why the connection is lost
    lastContact: Date.now(),
    leaderSeenAt: undefined,
    loaded: false,
    listed: false, // the supervisors and children have been read, which a server without a quorum may refuse
    status: {}, // of the node that serves the page
    cluster: {},
    access: { role: "viewer" },
    operations: new Map(),
    nodes: new Map(),
    drains: new Map(), // the details of draining nodes, which the list omits
    supervisors: new Map(),
    children: new Map(), // by SUP/ID, in start order
    schedules: new Map(), // by SUP/ID
    ports: [],
    routes: [],
    problems: [],
    problemsKnown: false, // the last request for them has succeeded
    refreshes: 0, // counts the calls of refreshNow
    lastFailures: new Map(), // of supervisors that exceeded their restart intensity
    events: [], // a token that is limited to apps gets only some IDs
    eventsAfter: 0, // the ID after which events is complete
    hasOlderEvents: true,
    memos: new Map(),
  });
  notify();
}

export const subscribe = (callback) => subscribers.add(callback);

/** Schedules one render for all changes made during this frame. */
export function notify() {
  store.version++;
  if (scheduled) return;
  scheduled = true;
  const flush = () => {
    if (!scheduled) return;
    scheduled = false;
    for (const callback of subscribers) callback();
  };
  requestAnimationFrame(flush);
  setTimeout(flush, 500); // a hidden tab gets no frames, but its title must stay current
}

/** Caches a function of the store until dependency returns a different value. */
export function memo(compute, dependency = () => store.version) {
  return () => {
    if (store.memos.get(compute)?.input !== dependency()) store.memos.set(compute, { input: dependency(), value: compute() });
    return store.memos.get(compute).value;
  };
}

export const keyOf = (child) => `${child.supervisor}/${child.id}`;
export const eventKey = (event) => `${event.supervisor}/${event.child}`;
export const isTopLevel = (supervisor) => !supervisor.name.includes("/");
export const appOf = (name) => name.split("/", 1)[0];
export const serviceOf = (c) => `${c.supervisor}/${c.replica_of ?? c.id}`;
export const inTree = (name, root) => `${name}/`.startsWith(`${root}/`);

/** Returns the fields of a command, or {} for another child. */
export const commandOf = (c) => (c.behavior === "exec" && c.args?.[0]) || {};

const bySupervisor = memo(() => Map.groupBy(store.children.values(), (c) => c.supervisor), () => store.children);
export const childrenOf = (name) => bySupervisor().get(name) ?? [];

export const workers = memo(() => [...store.children.values()].filter((c) => c.type !== "supervisor"), () => store.children);

const eventsByChild = memo(() => Map.groupBy(store.events.filter((e) => e.child), eventKey), () => store.events);
export const eventsOf = (key) => eventsByChild().get(key) ?? [];

/** Returns the node where a child runs or last ran. */
export const lastNodeOf = (c) => c.node ?? eventsOf(keyOf(c)).findLast((e) => e.node)?.node;

/** Returns the node of a child's last exit, if its event is loaded. The child may run elsewhere by now. */
export const exitNodeOf = (c) => eventsOf(keyOf(c)).findLast((e) => e.type === "child_stopped" && Date.parse(e.time) === Date.parse(c.last_exit.at))?.node;

/** Returns the node under which to show a child, or "". A restarting child stays on its last node. */
export function displayNodeOf(c) {
  if (c.node) return c.node;
  const last = store.nodes.get(lastNodeOf(c));
  return c.status !== "pending" && ["up", "draining"].includes(last?.status) ? last.name : "";
}

reset();
