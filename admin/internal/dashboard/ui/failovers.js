// Statistics about node failures, derived from the loaded events.

import { eventKey, memo, store } from "./store.js";

/**
 * byEvent maps the ID of each node failure to {affected, missing, recovery}. recovery is the time in
 * ms from detection to the last restart. The outage is longer: it began before the detection.
 */
export const failovers = memo(() => {
  const result = { byEvent: new Map(), starts: 0, duplicates: 0 };
  const awaited = new Map(); // child → the failure that stopped it
  const running = new Map(); // child → incarnation
  for (const e of store.events) {
    const key = eventKey(e);
    if (e.type === "node_failure_detected") {
      const affected = (e.affected_children ?? []).filter((c) => !c.child.endsWith(`@${e.node}`)); // per-node children never move
      const failure = { time: Date.parse(e.time), affected: affected.length, missing: affected.length, recovery: 0 };
      result.byEvent.set(e.id, failure);
      for (const c of affected) awaited.set(eventKey(c), failure);
    } else if (e.type === "child_stopped" && running.get(key) === e.incarnation) {
      running.delete(key);
    } else if (e.node && ["child_started", "child_restarted", "child_reconnected"].includes(e.type)) {
      if (e.type !== "child_reconnected") {
        result.starts++;
        if (running.has(key)) result.duplicates++;
        running.set(key, e.incarnation);
      }
      const failure = awaited.get(key);
      if (awaited.delete(key)) Object.assign(failure, { missing: failure.missing - 1, recovery: Date.parse(e.time) - failure.time });
    }
  }
  return result;
}, () => store.events);
