// Keeps the store current. It polls rather than streams: a browser allows six connections per host
// for all its windows together, and proxies may buffer streams.

import { get, getAll, stale } from "./api.js";
import { hasFailed } from "./health.js";
import { poll } from "./poll.js";
import { eventKey, inTree, keyOf, notify, reset, store, workers } from "./store.js";

const statusTimeout = 4000;
const eventPage = 1000;
const initialEvents = 10_000;
const maxEvents = 20_000;
const smallCluster = 300; // up to this many children are listed on every poll
const maxSingleReads = 12; // in a larger cluster, this many changed children are read individually
const relistInterval = 15_000; // some transitions have no event
const portsInterval = 5000; // the node asks all others
const problemsInterval = 15_000; // likewise

/** Discards the store's content and starts to load it again. */
export function connect() {
  reset();
  const { signal } = store.session;
  const progress = { lastEvent: undefined, listedAt: 0, listDuration: 0, dirty: new Set(), backfilled: false };
  poll(1000, signal, async () => {
    try {
      await refresh(progress);
      if (!signal.aborted) Object.assign(store, { connection: "live", loaded: true, lastContact: Date.now() });
    } catch (error) {
      if (signal.aborted) return;
      if (error.status === 401) return reset("unauthorized");
      if (error.code === "events_compacted") return connect();
      Object.assign(store, { connection: "lost", error });
    }
    notify();
  });
  watchPorts(signal);
  poll(problemsInterval, signal, async () => {
    const list = await get(["v1", "problems"]).catch(() => undefined); // refresh reports a lost connection
    if (list && !signal.aborted) store.problems = list.problems;
  });
}

/** Polls the published ports separately, because the answer waits for unresponsive nodes. */
function watchPorts(signal) {
  let listedAt = 0;
  poll(1000, signal, async () => {
    if (!workers().some((c) => c.publish || c.route)) [store.ports, store.routes] = [[], []];
    else if (Date.now() - listedAt >= portsInterval) {
      const list = await get(["v1", "ports"]).catch(() => undefined); // refresh reports a lost connection
      if (list && !signal.aborted) [store.ports, store.routes, listedAt] = [list.ports ?? [], list.routes ?? [], Date.now()];
    }
  });
}

const byName = (list) => new Map(list.map((item) => [item.name, item]));

async function refresh(progress) {
  store.status = await get(["v1", "status"], {}, statusTimeout);
  if (store.status.leader) store.leaderSeenAt = Date.now();
  const cluster = await get(["v1", "cluster"], stale);
  if (store.cluster.id && cluster.id !== store.cluster.id) return connect(); // its event IDs mean nothing here
  store.cluster = cluster;
  if (store.connection !== "live") await loadAccess();
  await loadEvents(progress);
  const [{ nodes }, supervisors, children] = await Promise.all([
    get(["v1", "nodes"], stale), getAll("supervisors"), loadChildren(progress),
  ]);
  const schedules = [...children.values()].some((c) => c.schedule) ? await getAll("schedules") : [];
  Object.assign(store, {
    nodes: byName(nodes), supervisors: byName(supervisors), children, schedules: new Map(schedules.map((s) => [eventKey(s), s])),
  });
  await loadLastFailures();
  if (store.loaded && !progress.backfilled) {
    progress.backfilled = store.events.length >= initialEvents || await loadOlderEvents() === 0;
  }
}

async function loadAccess() {
  const [access, api] = await Promise.all([get(["v1", "me"]), get(["openapi.json"])]);
  store.access = access;
  store.operations = new Map(Object.entries(api.paths).flatMap(([path, methods]) => Object.entries(methods)
    .map(([method, op]) => [op.operationId, { path, method: method.toUpperCase(), role: op["x-supnode-role"] }])));
}

/** Reads the events after an ID, or from the oldest one if those have been compacted. */
async function retainedEvents(since, limit = eventPage) {
  try {
    return await get(["v1", "events"], { ...stale, since, limit });
  } catch (error) {
    if (error.code !== "events_compacted") throw error;
    return get(["v1", "events"], { ...stale, since: error.problem.bound - 1, limit });
  }
}

async function loadEvents(progress) {
  if (progress.lastEvent === undefined) {
    const oldest = await retainedEvents(0, 1);
    progress.lastEvent = Math.max(0, oldest.next - 1, oldest.last_id - eventPage);
  }
  let page;
  do {
    page = await get(["v1", "events"], { ...stale, since: progress.lastEvent });
    if (page.last_id - page.next > maxEvents) { // too far behind to catch up
      store.events = [];
      Object.assign(progress, { lastEvent: undefined, listedAt: 0 });
      return;
    }
    progress.lastEvent = page.next;
    for (const e of page.events) if (e.child) progress.dirty.add(eventKey(e));
    if (page.events.length > 0) store.events = [...store.events, ...page.events].slice(-Math.max(maxEvents, store.events.length));
  } while (page.next < page.last_id);
}

/** Prepends a page of older events and returns their number. */
export async function loadOlderEvents() {
  const oldest = () => store.events[0]?.id ?? 1;
  if (oldest() === 1) return 0;
  const { events } = await retainedEvents(Math.max(0, oldest() - 1 - eventPage));
  const older = events.filter((e) => e.id < oldest());
  store.events = [...older, ...store.events];
  return older.length;
}

async function loadChildren(progress) {
  const { dirty } = progress;
  for (const [key, c] of store.children) if (["starting", "restarting", "stopping"].includes(c.status)) dirty.add(key);
  let { children } = store;
  const start = Date.now();
  const [small, listAge] = [children.size <= smallCluster, start - progress.listedAt];
  if (small || dirty.size > maxSingleReads || listAge > Math.max(relistInterval, 20 * progress.listDuration)) {
    if (!small && listAge < 2 * progress.listDuration) return children; // limit the load on the node
    children = new Map((await getAll("children")).map((c) => [keyOf(c), c]));
    Object.assign(progress, { listedAt: Date.now(), listDuration: Date.now() - start });
  } else if (dirty.size > 0) {
    children = new Map(children);
    await Promise.all([...dirty].map((key) => reloadChild(children, key)));
  }
  dirty.clear();
  return children;
}

async function reloadChild(children, key) {
  const slash = key.lastIndexOf("/");
  try {
    children.set(key, await get(["v1", "supervisors", key.slice(0, slash), "children", key.slice(slash + 1)], stale));
  } catch (error) {
    if (error.status !== 404) throw error;
    children.delete(key);
  }
}

/** Finds the crash that stopped each failed supervisor, whose children are no longer listed. */
async function loadLastFailures() {
  const { lastFailures, supervisors } = store;
  for (const [name, known] of lastFailures) {
    if (supervisors.get(name)?.created_index !== known.createdIndex || !hasFailed(supervisors.get(name))) lastFailures.delete(name);
  }
  const unknown = [...supervisors.values()].filter((s) => hasFailed(s) && !lastFailures.has(s.name));
  await Promise.all(unknown.slice(0, maxSingleReads).map(async (s) => {
    const { children } = await get(["v1", "supervisors", s.name, "children"], { ...stale, status: "ended" });
    const crashed = (reason) => reason === "error" || reason === "normal";
    const event = store.events.findLast((e) => e.type === "child_stopped" && e.node && crashed(e.reason) && inTree(e.supervisor, s.name));
    const child = children.find((c) => c.type !== "supervisor" && crashed(c.last_exit?.reason))
      ?? (event && { ...event, id: event.child, last_exit: { ...event, at: event.time } }); // in a nested supervisor
    lastFailures.set(s.name, { createdIndex: s.created_index, child });
  }));
}
