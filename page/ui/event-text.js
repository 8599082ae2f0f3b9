// Events in words, with what they concern as links.

import { losses, took } from "./failovers.js";
import { toChild, toNode, toSupervisor } from "./components.js";
import { brief, children, count, millis, number, plain, span } from "./format.js";

const who = (e) => toChild(e.supervisor, e.child);
const where = (e, word = " on ") => (e.node ? [word, toNode(e.node)] : "");

const stops = {
  normal: (e) => [who(e), " has ended by itself", where(e)],
  shutdown: (e) => [who(e), " was stopped", where(e)],
  killed: (e) => [who(e), " was killed, it did not stop in time", where(e)],
  error: (e) => [who(e), " crashed", where(e), e.exit ? `: ${plain(e.exit)}` : ""],
  node_down: (e) => [who(e), " was lost with ", toNode(e.node)],
};

const tells = {
  supervisor_started: ["well", (e) => ["Supervisor ", toSupervisor(e.supervisor), " runs"]],
  supervisor_stopped: ["odd", (e) => ["Supervisor ", toSupervisor(e.supervisor), ` has stopped: ${e.reason.replaceAll("_", " ")}`]],
  child_started: ["well", (e) => [who(e), " runs", where(e)]],
  child_stopped: ["rests", (e) => (stops[e.reason] ?? ((o) => [who(o), ` ended: ${o.reason}`, where(o)]))(e)],
  child_restarted: ["well", (e) => [who(e), " runs again", where(e), e.from_node ? [", before on ", toNode(e.from_node)] : "", e.attempt ? `, ${count(e.attempt, "restart")} so far` : ""]],
  child_migrated: ["moves", (e) => [who(e), " moved from ", toNode(e.from_node), " to ", toNode(e.to_node)]],
  child_hanging: ["bad", (e) => [who(e), " should have ended, and its code still runs", where(e)]],
  node_failure_detected: ["bad", (e) => ["Node ", toNode(e.node), ` was lost with ${children(e.affected_children?.length ?? 0)}`, after(e), lossWords(e.node, e.reason)]],
  node_joined: ["well", (e) => ["Node ", toNode(e.node), " joined"]],
  node_left: ["odd", (e) => ["Node ", toNode(e.node), " left"]],
  node_draining: ["odd", (e) => ["Node ", toNode(e.node), e.reason ? " is drained" : " leaves", ": its children move"]],
  node_undrained: ["well", (e) => ["Node ", toNode(e.node), " takes children again"]],
  leader_changed: ["moves", (e) => [toNode(e.leader), ` leads, term ${e.term}`]],
  restart_intensity_exceeded: ["bad", (e) => [e.child ? who(e) : toSupervisor(e.supervisor),
    `: more than ${count(e.max_restarts ?? 0, "restart")} in ${span(millis(e.within))}`, e.reason ? `; ${e.reason}` : ""]],
  change_requested: ["odd", (e) => [`${e.by} asked for ${e.reason.replaceAll("_", " ")}`, e.child ? [" of ", who(e)] : e.supervisor ? [" of ", toSupervisor(e.supervisor)] : where(e)]],
};

/** after says what became of the children of a lost node. */
function after(e) {
  const loss = losses().all.get(e.id);
  if (!loss || loss.lost === 0) return "";
  if (loss.missing > 0) return `, ${number(loss.missing)} not back yet`;
  return `, ${loss.lost === 1 ? "which ran" : "all running"} again ${brief(took(loss))} later`;
}

/** lossWords is why a node counts as lost. */
const lossWords = (node, reason) => (reason ? `: ${reason.replace(`node ${node} was lost: `, "")}` : "");

const farthest = 10_000; // events that are looked at for a few lines
const together = 2000; // ms between events that are one line

/** alike are the last events as they are told where there is little room, {e, more, times, since}: what happens to many children at
once is one line, and so is what happens to one again and again. */
export function alike(events, most) {
  const lines = [];
  const last = new Map(); // the line of each kind
  const told = new Map(); // the line of each child and kind
  for (let i = events.length - 1; i >= Math.max(0, events.length - farthest); i--) {
    const e = events[i];
    const kind = e.child ? `${e.type} ${e.reason} ${e.supervisor}` : e.id;
    const own = `${kind} ${e.child}`;
    let line = told.get(own);
    if (line) line.times++;
    else line = last.get(kind);
    if (!line || (!told.has(own) && Date.parse(line.since) - Date.parse(e.time) > together)) {
      if (lines.length === most) break;
      line = { e, more: new Set(), times: 1 };
      lines.push(line);
      last.set(kind, line);
    }
    line.more.add(e.child);
    line.since = e.time;
    told.set(own, line);
  }
  return lines;
}

/** moodOf is how an event bodes. */
export const moodOf = (e) => (e.type === "child_stopped" && e.reason === "error" ? "bad" : tells[e.type]?.[0] ?? "moves");

/** tell says an event in words. */
export const tell = (e) => tells[e.type]?.[1](e) ?? [e.type.replaceAll("_", " "), where(e)];

// What one filters events by.
export const kinds = {
  trouble: { says: "Trouble", has: (e) => moodOf(e) === "bad" },
  children: { says: "Children", has: (e) => e.type.startsWith("child_") },
  nodes: { says: "Nodes", has: (e) => e.type.startsWith("node_") || e.type === "leader_changed" },
  changes: { says: "Changes by people", has: (e) => e.type === "change_requested" || e.type.startsWith("supervisor_") || e.type === "node_draining" || e.type === "node_undrained" },
};
