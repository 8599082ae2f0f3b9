// Keeps the store current by reading the events, and then the supervisors that they name. It polls rather than
// streams: a browser allows six connections per host for all its windows together, and proxies may buffer streams.

import { get, getAll, isLimited, request, stale, unlessMissing } from "./api.js";
import { age } from "./format.js";
import { hasFailed } from "./health.js";
import { poll, refreshNow } from "./poll.js";
import { childrenOf, eventKey, inTree, keyOf, notify, reset, store, workers } from "./store.js";

const statusTimeout = 4000;
const eventPage = 1000;
const initialEvents = 10_000;
const maxEvents = 20_000;
const maxSingleReads = 12; // of supervisors in one poll, and of children in one supervisor
const smallSupervisor = 50; // up to this many children are listed whenever one has changed
const problemsTimeout = 10_000;
const problemsInterval = 10_000; // without events
const listedProblemsInterval = 3000; // many problems end without an event
const settleTime = 15_000; // after a change of the leader, while nodes and leases return without events
const accessInterval = 10_000; // for a limited token, whose apps can become locked
const askInterval = 100; // per node, between two requests that make the node ask all others

/** Returns how often a whole list is read. Some changes have no event. */
const relistInterval = (length) => Math.min(60_000, Math.max(5000, 100 * length));

/** Discards the store's content and starts to load it again. */
export function connect() {
  reset();
  const { signal } = store.session;
  const progress = {
    lastEvent: undefined, listedAt: 0, listDuration: 0, changedAt: 0, refreshes: 0, turn: 0,
    accessAt: 0, leaderChangedAt: 0, term: new AbortController(), // aborts when the leader changes
    dirty: new Map(), // by supervisor, the IDs of the children that events have named
  };
  poll(1000, signal, async () => {
    try {
      await refresh(progress);
      if (!signal.aborted) Object.assign(store, { connection: "live", loaded: true, lastContact: Date.now() });
    } catch (error) {
      if (signal.aborted) return;
      if (error.status === 401) {
        reset("unauthorized");
        store.error = error;
        return;
      }
      if (error.code === "events_compacted") return connect();
      Object.assign(store, { connection: "lost", error });
    }
    notify();
  });
  watchPorts(signal);
  watchProblems(progress, signal);
}

/** Polls the problems separately, because the answer waits for unresponsive nodes. */
function watchProblems(progress, signal) {
  let askedAt = 0;
  poll(1000, signal, async () => {
    const isSettling = Date.now() - progress.leaderChangedAt < settleTime;
    const outdated = progress.changedAt >= askedAt || !store.problemsKnown || isSettling;
    const pause = store.problems.length > 0 ? listedProblemsInterval : problemsInterval;
    if (Date.now() - askedAt < askInterval * store.nodes.size + (outdated ? 0 : pause)) return;
    askedAt = Date.now();
    const term = progress.term.signal; // a request can wait long for a leader that has gone
    const list = await request(["v1", "problems"], { signal: AbortSignal.any([term, AbortSignal.timeout(problemsTimeout)]) })
      .then((response) => response.json()).catch(() => undefined); // refresh reports a lost connection
    if (signal.aborted || term.aborted) return;
    Object.assign(store, { problems: list?.problems ?? store.problems, problemsKnown: list !== undefined });
    notify();
  });
}

/** Polls the published ports separately, because the answer waits for unresponsive nodes. */
function watchPorts(signal) {
  let listedAt = 0;
  poll(1000, signal, async () => {
    if (!workers().some((c) => c.publish || c.route)) [store.ports, store.routes] = [[], []];
    else if (Date.now() - listedAt >= relistInterval(store.ports.length + store.routes.length)) {
      const list = await get(["v1", "ports"]).catch(() => undefined); // refresh reports a lost connection
      if (list && !signal.aborted) [store.ports, store.routes, listedAt] = [list.ports ?? [], list.routes ?? [], Date.now()];
    }
  });
}

const byName = (list) => new Map(list.map((item) => [item.name, item]));

async function refresh(progress) {
  const { leader } = store.status;
  store.status = await get(["v1", "status"], {}, statusTimeout);
  if (store.loaded && (store.status.leader !== leader || store.connection !== "live")) noteLeaderChange(progress);
  if (store.status.leader !== leader || store.refreshes !== progress.refreshes || store.connection !== "live") {
    Object.assign(progress, { listedAt: 0, changedAt: Date.now(), refreshes: store.refreshes });
  }
  if (store.status.leader) store.leaderSeenAt = Date.now();
  const cluster = await get(["v1", "cluster"], stale);
  if (store.cluster.id && cluster.id !== store.cluster.id) return connect(); // its event IDs mean nothing here
  store.cluster = cluster;
  if (store.connection !== "live") await Promise.all([loadAccess(progress), loadOperations()]);
  else if (isLimited() && store.status.leader && Date.now() - progress.accessAt > accessInterval) await loadAccess(progress);
  await loadEvents(progress);
  const [{ nodes }, workloads] = await Promise.all([get(["v1", "nodes"], stale), loadWorkloads(progress).catch(unlessLeaderless)]);
  if (workloads?.children) await loadEvents(progress); // only its event says on which node a child has just exited
  Object.assign(store, { nodes: byName(nodes), drains: byName(await loadDrains(nodes)) }, workloads);
  await loadLastFailures().catch(unlessLeaderless);
  if (store.loaded && store.hasOlderEvents && store.events.length < initialEvents) await loadOlderEvents();
}

/** Discards what was known of the problems under the previous leader, or without one, and asks again. */
function noteLeaderChange(progress) {
  progress.term.abort();
  Object.assign(progress, { term: new AbortController(), leaderChangedAt: Date.now() });
  Object.assign(store, { problems: store.problems.filter((p) => p.kind !== "no_leader"), problemsKnown: false });
  if (store.connection === "live") refreshNow(); // otherwise this poll may yet fail, and would repeat that
}

async function loadDrains(nodes) {
  const draining = nodes.filter((n) => n.status === "draining").slice(0, maxSingleReads);
  return (await Promise.all(draining.map((n) => get(["v1", "nodes", n.name], stale).catch(() => [])))).flat(); // the list is enough to go on
}

/** A server that has restarted without a quorum cannot list workloads, but must still show its problems. */
function unlessLeaderless(error) {
  if (error.code !== "no_leader") throw error;
}

async function loadAccess(progress) {
  store.access = await get(["v1", "me"]);
  progress.accessAt = Date.now();
}

async function loadOperations() {
  const api = await get(["openapi.json"]);
  store.operations = new Map(Object.entries(api.paths).flatMap(([path, methods]) => Object.entries(methods)
    .map(([method, op]) => [op.operationId, { path, method: method.toUpperCase(), role: op["x-supnode-role"] }])));
}

/** Reads the events after an ID. If those have been compacted, it begins at the oldest one and sets isOldest. */
async function retainedEvents(since, limit) {
  try {
    return await get(["v1", "events"], { ...stale, since, limit });
  } catch (error) {
    if (error.code !== "events_compacted") throw error;
    return { ...await get(["v1", "events"], { ...stale, since: error.problem.bound - 1, limit }), isOldest: true };
  }
}

async function loadEvents(progress) {
  if (progress.lastEvent === undefined) {
    const oldest = await retainedEvents(0, 1);
    progress.lastEvent = Math.max(0, oldest.next - 1, oldest.last_id - eventPage);
    Object.assign(store, { eventsAfter: progress.lastEvent, hasOlderEvents: progress.lastEvent > Math.max(0, oldest.next - 1) });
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
    for (const e of page.events) noteEvent(progress, e);
    if (page.events.length > 0) appendEvents(page.events);
  } while (page.next < page.last_id);
}

function appendEvents(events) {
  const all = [...store.events, ...events];
  const dropped = Math.max(0, all.length - Math.max(maxEvents, store.events.length));
  store.events = all.slice(dropped);
  if (dropped > 0) Object.assign(store, { eventsAfter: all[dropped - 1].id, hasOlderEvents: true });
}

/** Prepends the events of the previous page of IDs. For a limited token, that page can be empty. */
export async function loadOlderEvents() {
  const until = store.eventsAfter;
  const from = Math.max(0, until - eventPage);
  let [older, isOldest] = [[], from === 0];
  for (let since = from; since < until;) { // the server also limits the bytes of a page
    const page = await retainedEvents(since, until - since);
    if (page.isOldest) [older, isOldest] = [[], true]; // a gap would follow those that were read before
    older.push(...page.events.filter((e) => e.id <= until));
    if (page.next <= since) break;
    since = page.next;
  }
  if (store.eventsAfter !== until) return; // another call has loaded them
  Object.assign(store, { eventsAfter: from, hasOlderEvents: !isOldest }, older.length > 0 && { events: [...older, ...store.events] });
}

/** Marks a supervisor for reloading, and its ancestors, whose counts include its children. */
function markDirty(dirty, name, ids) {
  if (!dirty.has(name)) dirty.set(name, new Set());
  for (const id of ids) dirty.get(name).add(id);
  const slash = name.lastIndexOf("/");
  if (slash > 0) markDirty(dirty, name.slice(0, slash), [name.slice(slash + 1)]);
}

function noteEvent(progress, e) {
  progress.changedAt = Date.now();
  if (e.supervisor) markDirty(progress.dirty, e.supervisor, [e.child]); // without a child, any may have changed
  else if (e.node) progress.listedAt = 0;
}

/** Reports whether a supervisor or child is about to change, which it may do without an event. */
const isUnsettled = (item) => ["starting", "restarting", "stopping"].includes(item.status) || item.rollout?.status === "running"
  || (item.status === "backoff" && age(item.retry_at) > 0);

/** Marks the unsettled supervisors for which this poll has room. They take turns. */
function markUnsettled(progress) {
  const all = [...store.supervisors.values()].filter((s) => isUnsettled(s) || childrenOf(s.name).some(isUnsettled));
  for (let room = Math.min(all.length, maxSingleReads - progress.dirty.size); room > 0; room--) {
    const { name } = all[progress.turn++ % all.length];
    markDirty(progress.dirty, name, childrenOf(name).filter(isUnsettled).map((c) => c.id));
  }
}

/** Returns the store's supervisors, children and schedules if they may have changed. */
async function loadWorkloads(progress) {
  const start = Date.now();
  const interval = Math.max(relistInterval(store.supervisors.size + store.children.size), 20 * progress.listDuration);
  let lists;
  if (!store.listed || progress.dirty.size > maxSingleReads || start - progress.listedAt > interval) {
    if (start - progress.listedAt < 2 * progress.listDuration) return {}; // limit the load on the node
    const [supervisors, children] = await Promise.all([getAll(["supervisors"]), getAll(["children"])]);
    lists = { supervisors, children, schedules: children.some((c) => c.schedule) ? await getAll(["schedules"]) : [] };
    Object.assign(progress, { listedAt: Date.now(), listDuration: Date.now() - start });
  } else {
    markUnsettled(progress);
    if (progress.dirty.size === 0) return {};
    lists = await reloadDirty(progress.dirty);
  }
  progress.dirty.clear();
  return {
    listed: true,
    supervisors: byName(lists.supervisors),
    children: new Map(lists.children.map((c) => [keyOf(c), c])),
    schedules: new Map(lists.schedules.map((s) => [eventKey(s), s])),
  };
}

/** Returns the store's lists, in which the entries of the dirty supervisors are replaced. */
async function reloadDirty(dirty) {
  const schedules = Map.groupBy(store.schedules.values(), (s) => s.supervisor);
  const names = [...new Set([...store.supervisors.keys(), ...dirty.keys()])].sort();
  const parts = await Promise.all(names.map((name) => (dirty.has(name) ? reloadSupervisor(name, dirty.get(name)).catch(unlessMissing)
    : { supervisors: [store.supervisors.get(name)], children: childrenOf(name), schedules: schedules.get(name) })));
  return Object.fromEntries(["supervisors", "children", "schedules"].map((list) => [list, parts.flatMap((part) => part?.[list] ?? [])]));
}

async function reloadSupervisor(name, ids) {
  const s = await get(["v1", "supervisors", name], stale);
  const children = s.status === "stopped" ? [] : await reloadChildren(name, ids);
  const scheduled = children.some((c) => c.schedule);
  return { supervisors: [s], children, schedules: scheduled ? await getAll(["schedules"], { supervisor: name }) : [] };
}

async function reloadChildren(name, ids) {
  const known = childrenOf(name);
  if (known.length <= smallSupervisor || ids.size > maxSingleReads || ids.has(undefined)) return getAll(["supervisors", name, "children"]);
  const children = new Map(known.map((c) => [c.id, c]));
  await Promise.all([...ids].map(async (id) => children.set(id, await get(["v1", "supervisors", name, "children", id], stale).catch(unlessMissing))));
  return [...children.values()].filter(Boolean);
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
