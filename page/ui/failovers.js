// What became of the children of nodes that were lost, and whether any child ever ran twice at a time, as the events tell it.

import { childOf, cluster, once } from "./store.js";

/** losses are, by the event that told it: until when the children of a lost node were missing, and how many still are. */
export const losses = once(() => {
  const all = new Map();
  const missing = new Map(); // children that were lost, and with which event
  const runs = new Map(); // the incarnation of each child that runs
  const twice = [];
  let starts = 0;
  for (const e of cluster.events) {
    const key = childOf(e);
    if (e.type === "node_failure_detected") {
      const affected = e.affected_children ?? [];
      all.set(e.id, { event: e, lost: affected.length, missing: affected.length, until: undefined });
      for (const c of affected) missing.set(childOf(c), e.id);
    } else if (e.type === "child_started" || e.type === "child_restarted") {
      starts++;
      if (runs.has(key)) twice.push(e);
      runs.set(key, e.incarnation);
      const of = all.get(missing.get(key));
      if (missing.delete(key)) {
        of.missing--;
        of.until = e.time;
      }
    } else if (e.type === "child_stopped" && runs.get(key) === e.incarnation) {
      runs.delete(key);
    }
  }
  return { all, starts, twice };
}, 1000);

/** took is how long the children of a lost node were missing at most, in ms. */
export const took = (loss) => Date.parse(loss.until) - Date.parse(loss.event.time);
