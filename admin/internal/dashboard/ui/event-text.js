// Describes events as sentences with links.

import { childLink, nodeLink, supervisorLink } from "./components.js";
import { failovers } from "./failovers.js";
import { childCount, count, duration, exitCause, exitVerbs, humanize, inWords, number, parseDuration, preciseDuration, sanitize } from "./format.js";
import { failureReason, runLevel } from "./health.js";

const subject = (e) => (e.child ? childLink(e.supervisor, e.child) : e.supervisor ? supervisorLink(e.supervisor) : nodeLink(e.node));
const onNode = (e) => e.node && [" on ", nodeLink(e.node)];
const suffix = (text) => text && `: ${inWords(sanitize(text))}`;
const nodeEvent = (text) => (e) => ["Node ", nodeLink(e.node), ` ${text}`];
const childEvent = (text) => (e) => [subject(e), ` ${text}`, onNode(e)];

// For each type, its level and its description.
const types = {
  supervisor_started: ["ok", (e) => ["Supervisor ", subject(e), " started"]],
  supervisor_stopped: ["warn", (e) => ["Supervisor ", subject(e), " stopped", suffix(humanize(e.reason))]],
  child_started: ["ok", childEvent("started")],
  child_stopped: [(e) => (e.reason === "error" ? "error" : "idle"), (e) => (e.reason === "node_down" ? [subject(e), " was lost with node ", nodeLink(e.node)]
    : [childEvent(exitVerbs[e.reason] ?? e.reason)(e), suffix(exitCause(e))])],
  child_restarted: ["ok", (e) => [childEvent("restarted")(e), e.attempt > 0 && ` (restart ${number(e.attempt)})`]],
  child_migrated: ["busy", (e) => [subject(e), " moved from ", nodeLink(e.from_node), " to ", nodeLink(e.to_node)]],
  child_hanging: ["error", childEvent("is hanging")],
  child_unready: ["warn", childEvent("is unready")],
  child_ready: ["ok", childEvent("is ready again")],
  child_disconnected: ["warn", childEvent("is disconnected and may still be running")],
  child_reconnected: ["ok", childEvent("reconnected")],
  run_started: ["busy", (e) => ["Run of ", subject(e), " started"]],
  run_finished: [(e) => runLevel(e.reason), (e) => ["Run of ", subject(e), ` ${humanize(e.reason)}`, suffix(e.exit)]],
  run_skipped: ["warn", (e) => ["Run of ", subject(e), ` ${e.reason}`]],
  checkpoints_evicted: ["warn", (e) => ["Checkpoints of ", subject(e), " were evicted", suffix(e.reason)]],
  node_failure_detected: ["error", (e) => [nodeEvent("failed")(e), recovery(e), suffix(failureReason(e))]],
  node_joined: ["ok", nodeEvent("joined")],
  node_left: ["warn", nodeEvent("left")],
  node_draining: ["warn", (e) => nodeEvent(e.reason ? "is draining" : "is leaving")(e)],
  node_undrained: ["ok", nodeEvent("was undrained")],
  node_restarting: ["busy", nodeEvent("is restarting in place")],
  node_restarted: ["ok", (e) => nodeEvent(`restarted in place with version ${e.reason}`)(e)],
  node_restart_failed: ["error", (e) => [nodeEvent("could not restart in place")(e), suffix(e.reason)]],
  node_crashed: ["error", (e) => [nodeEvent("crashed and was started again")(e), suffix(e.reason)]],
  node_released: ["warn", nodeEvent("was released")],
  leader_changed: ["busy", (e) => [nodeLink(e.leader), ` became the leader in term ${e.term}`]],
  restart_intensity_exceeded: ["error", (e) => [subject(e),
    ` exceeded ${count(e.max_restarts ?? 0, "restart")} in ${duration(parseDuration(e.within))}`, e.child && "; the next restart is delayed"]],
  change_requested: ["busy", (e) => [`${sanitize(e.by)} requested ${requests[e.reason] ?? humanize(e.reason)} `, subject(e)]],
};

const requests = { maintenance_on: "maintenance of", maintenance_off: "the end of the maintenance of" };

function recovery(e) {
  const failure = failovers().byEvent.get(e.id);
  if (!failure?.affected) return "";
  const { affected, recovered, missing } = failure;
  const restarts = `${recovered < affected ? `${number(recovered)} ` : ""}recovered ${preciseDuration(failure.recovery)} after detection`;
  const outcome = missing > 0 ? `${number(missing)} not restarted` : recovered > 0 && restarts;
  return ` with ${childCount(affected)}${outcome ? ` (${outcome})` : ""}`;
}

export function levelOf(e) {
  const [level] = types[e.type] ?? ["busy"];
  return typeof level === "function" ? level(e) : level;
}

export const describeEvent = (e) => types[e.type]?.[1](e) ?? [subject(e), ` ${humanize(e.type)}`, suffix(e.reason)];

const burstGap = 2000; // ms

/** Returns the newest events as {event, children, times, since}, merging bursts and repetitions. */
export function summarize(events, limit) {
  const lines = [];
  const byKind = new Map();
  const byChild = new Map();
  for (const event of events.toReversed()) {
    if (event.type === "child_migrated") continue; // its restart is listed
    const kind = event.child ? `${event.type} ${event.reason} ${exitCause(event)} ${event.supervisor} ${event.node}` : event.id;
    const repeated = byChild.get(`${kind} ${event.child}`);
    let line = repeated ?? byKind.get(kind);
    if (repeated) {
      line.times++;
    } else if (!line || Date.parse(line.since) - Date.parse(event.time) > burstGap) {
      if (lines.length >= limit) {
        if (lines.every((l) => Date.parse(l.since) - Date.parse(event.time) > burstGap)) break;
        // The listed bursts are counted to their end. A node's event may be their cause, so it gets an extra line.
        if (event.child || lines.length === 2 * limit) continue;
      }
      line = { event, children: new Set(), times: 1 };
      lines.push(line);
      byKind.set(kind, line);
    }
    line.children.add(event.child);
    line.since = event.time;
    byChild.set(`${kind} ${event.child}`, line);
  }
  return lines;
}
