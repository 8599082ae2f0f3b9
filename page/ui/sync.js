// Keeps what the page knows as the cluster is: one look at all of it, then events; whatever they concern is read anew, since an
// event does not tell everything. Reads are of the node that serves this page (stale), as its events are: they fit together.

import { read, Refused } from "./api.js";
import { changed, child, childOf, cluster, keyOf, record, recordEarlier, replaceChildren } from "./store.js";
import { follow } from "./stream.js";
import { now } from "./format.js";

const stale = { consistency: "stale" };
const page = 1000; // events that are read at once
const history = 10_000; // events of the past that are read by and by
const few = 12; // children that are read one by one; more are read as a list
const soon = 60; // ms in which events are gathered before something is read
const pulseTimeout = 2500;
const listAgain = 1500; // ms between two lists of everything

const due = { children: new Set(), all: false, supervisors: false, nodes: false, identity: false };
let stream = "connecting";
let answers = true; // the node, when it was asked last
let heard = Date.now(); // when it answered last
let listed = 0; // when the last list was read
let timer;
let ended = new AbortController();

/** anew forgets everything: events are missing, or another cluster is at this address now. */
function anew() {
  Object.assign(cluster, { loaded: false, id: undefined, events: [], nodes: new Map(), supervisors: new Map(), children: new Map() });
  begin();
}

/** begin reads everything and goes on with the events. */
export async function begin() {
  ended.abort();
  ended = new AbortController();
  const { signal } = ended;
  connection("connecting");
  for (let pause = 250; ; pause = Math.min(2 * pause, 2000)) {
    try {
      const newest = await tail(signal);
      await Promise.all([identity(signal), status(signal), access(signal), nodes(signal), supervisors(signal), children(signal)]);
      for (const e of newest.events) record(e);
      cluster.loaded = true;
      connection("live");
      changed();
      follow(newest.last, { event: happened, gap: anew, state: connection }, signal);
      past(signal).catch(() => {}); // it can be asked for in the list of events
      return;
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof Refused && error.status === 401) return connection("refused");
      connection("lost");
      await new Promise((later) => setTimeout(later, pause));
    }
  }
}

/** connection notes how the stream of events is. A node that is stopped keeps its connections and answers nothing: it is lost too. */
function connection(state) {
  stream = state;
  const now = state === "live" && !answers ? "lost" : state;
  if (now === "live" && cluster.connection.state === "lost") due.identity = due.nodes = due.supervisors = true; // much may be other than before
  if (now !== cluster.connection.state) cluster.connection = { state: now, since: now === "lost" ? heard : Date.now() };
  changed();
  later();
}

/** pulse asks whether the node answers. */
async function pulse(signal) {
  const before = answers;
  try {
    await status(AbortSignal.any([signal, AbortSignal.timeout(pulseTimeout)]));
    answers = true;
  } catch (error) {
    answers = error instanceof Refused;
  }
  if (answers !== before) connection(stream);
  else changed();
}

/** from reads events after one, or from the first that is kept. */
async function from(since, limit, signal) {
  try {
    return await read(["v1", "events"], { ...stale, since, limit }, signal);
  } catch (error) {
    if (error.code !== "events_compacted") throw error;
    return read(["v1", "events"], { ...stale, since: error.problem.bound - 1, limit }, signal);
  }
}

/** tail is the newest part of the history. */
async function tail(signal) {
  const first = await from(0, 1, signal);
  if (first.last_id <= 1) return { events: first.events, last: first.next };
  const newest = await from(Math.max(first.next - 1, first.last_id - page), page, signal);
  return { events: newest.events, last: newest.next };
}

/** earlier reads the events before the oldest one that is known, and says how many there were. */
export async function earlier(signal) {
  const oldest = cluster.events[0]?.id ?? 1;
  if (oldest === 1) return 0;
  return recordEarlier((await from(Math.max(0, oldest - 1 - page), page, signal)).events);
}

async function past(signal) {
  while (cluster.events.length < history && (await earlier(signal)) > 0);
}

async function status(signal) {
  const next = await read(["v1", "status"], {}, signal);
  heard = Date.now();
  const since = cluster.status.leaderless ?? new Date(now()).toISOString();
  cluster.status = { ...next, leaderless: next.leader ? undefined : since };
}

/** identity looks whether this is still the same cluster: its events and indexes mean nothing for another one. */
async function identity(signal) {
  const { id } = await read(["v1", "cluster"], stale, signal);
  if (cluster.id && id !== cluster.id) anew();
  else cluster.id = id;
}

async function access(signal) {
  const [me, api] = await Promise.all([read(["v1", "me"], {}, signal), read(["openapi.json"], {}, signal)]);
  const operations = Object.entries(api.paths).flatMap(([path, methods]) => Object.entries(methods).map(([method, op]) => [`${method.toUpperCase()} ${path}`, op["x-supnode-role"]]));
  Object.assign(cluster, { access: me, operations: new Map(operations) });
}

async function nodes(signal) {
  let list;
  try {
    list = await read(["v1", "nodes"], { timeout: "1s" }, signal); // the leader knows the leases
  } catch (error) {
    if (error.code !== "no_leader" && error.name !== "TimeoutError") throw error;
    list = await read(["v1", "nodes"], stale, signal);
  }
  const next = new Map(list.nodes.map((n) => [n.name, { since: cluster.nodes.get(n.name)?.since, why: cluster.nodes.get(n.name)?.why, ...n }]));
  next.index = list.index;
  cluster.nodes = next;
}

async function supervisors(signal) {
  const next = new Map();
  let page = { next: "" };
  do {
    page = await read(["v1", "supervisors"], { ...stale, after: page.next }, signal);
    for (const s of page.supervisors) next.set(s.name, { ...s, since: cluster.supervisors.get(s.name)?.since });
    next.index ??= page.index;
  } while (page.next);
  cluster.supervisors = next;
}

async function children(signal) {
  const all = [];
  let page = { next: "" };
  let index;
  do {
    page = await read(["v1", "children"], { ...stale, after: page.next }, signal);
    all.push(...page.children);
    index ??= page.index;
  } while (page.next);
  listed = Date.now();
  replaceChildren(all, index);
}

function happened(e) {
  record(e);
  if (e.child) due.children.add(childOf(e));
  if (e.supervisor) due.supervisors = true;
  if (e.node || e.leader) due.nodes = true;
  later();
}

function later(ms = soon) {
  timer ??= setTimeout(async () => {
    let again = soon;
    try {
      again = await refresh(ended.signal);
    } catch (error) {
      if (error.status === 401) connection("refused");
      due.all = due.supervisors = due.nodes = true; // what was to be read has not been
      again = listAgain;
    }
    timer = undefined;
    if (cluster.connection.state === "live" && (due.children.size > 0 || due.all || due.supervisors || due.nodes || due.identity)) later(again);
  }, ms);
}

/** refresh reads what is due, and says after how long to look again. */
async function refresh(signal) {
  if (!cluster.loaded || signal.aborted || cluster.connection.state !== "live") return soon;
  const what = { ...due, children: [...due.children] };
  const list = what.all || what.children.length > few;
  const early = list && Date.now() - listed < listAgain;
  Object.assign(due, { all: early, supervisors: false, nodes: false, identity: false });
  if (!early) due.children.clear();
  if (what.identity) await identity(signal);
  if (signal.aborted) return soon;
  await Promise.all([
    what.nodes && nodes(signal),
    what.supervisors && supervisors(signal),
    list ? !early && children(signal) : Promise.all(what.children.map((key) => one(key, signal))),
  ]);
  changed();
  return early ? listAgain : soon;
}

async function one(key, signal) {
  const slash = key.lastIndexOf("/");
  try {
    const info = await read(["v1", "supervisors", key.slice(0, slash), "children", key.slice(slash + 1)], stale, signal);
    const was = cluster.children.get(key);
    if (!was || was.index <= info.index) cluster.children.set(key, child(info, info.index));
  } catch (error) {
    if (error.status !== 404) throw error;
    cluster.children.delete(key);
  }
}

/** look reads now and then what no event tells: leases, the log, who waits for what. */
export function look(turn) {
  if (!cluster.loaded || document.hidden || stream !== "live") return;
  pulse(ended.signal);
  if (!answers) return;
  if (turn % 2 === 0) due.nodes = true;
  if (turn % 8 === 0) due.supervisors = true;
  const waiting = [...cluster.children.values()].filter((c) => c.status !== "running" && c.status !== "exited" && c.status !== "stopped");
  if (waiting.length > few) due.all = due.all || turn % 4 === 0;
  else waiting.forEach((c) => due.children.add(keyOf(c)));
  later();
}
