// Statistics about node failures. The events say when children restarted, and only the current list says that one has not.

import { isLimited } from "./api.js";
import { eventKey, memo, store } from "./store.js";

const history = memo(() => {
  const result = { byEvent: new Map(), starts: 0, duplicates: 0, awaited: new Map() };
  const { awaited } = result; // child → the failure that stopped it
  const running = new Map(); // child → incarnation
  let lastID;
  for (const e of store.events) {
    if (e.id !== lastID + 1 && !isLimited()) { // anything may have happened in a gap, unless it only hides other apps
      awaited.clear();
      running.clear();
    }
    lastID = e.id;
    const key = eventKey(e);
    if (e.type === "node_failure_detected") {
      const affected = (e.affected_children ?? []).filter((c) => !c.child.endsWith(`@${e.node}`)); // per-node children never move
      const failure = { time: Date.parse(e.time), affected: affected.length, recovered: 0, recovery: 0 };
      result.byEvent.set(e.id, failure);
      for (const c of affected) awaited.set(eventKey(c), failure);
    } else if (e.type === "supervisor_stopped") {
      for (const child of awaited.keys()) if (child.startsWith(`${e.supervisor}/`)) awaited.delete(child);
    } else if (e.type === "child_stopped" && running.get(key) === e.incarnation) {
      running.delete(key);
    } else if (e.node && ["child_started", "child_restarted", "child_reconnected"].includes(e.type)) {
      if (e.type !== "child_reconnected") {
        result.starts++;
        if (running.has(key)) result.duplicates++;
        running.set(key, e.incarnation);
      }
      const failure = awaited.get(key);
      if (awaited.delete(key)) Object.assign(failure, { recovered: failure.recovered + 1, recovery: Date.parse(e.time) - failure.time });
    }
  }
  return result;
}, () => store.events);

const isWaiting = (c) => ["pending", "backoff", "starting", "restarting", "disconnected"].includes(c?.status);

/**
 * byEvent maps the ID of each node failure to {affected, recovered, missing, recovery}. recovery is the time in
 * ms from detection to the last restart. The outage is longer: it began before the detection.
 */
export const failovers = memo(() => {
  const { byEvent, awaited, starts, duplicates } = history();
  const waiting = Map.groupBy([...awaited].filter(([key]) => isWaiting(store.children.get(key))), ([, failure]) => failure);
  return { starts, duplicates, byEvent: new Map([...byEvent].map(([id, f]) => [id, { ...f, missing: waiting.get(f)?.length ?? 0 }])) };
});
