// Scheduled children: the list of schedules, and one schedule's details and run history.

import { action } from "./actions.js";
import { can, get, stale } from "./api.js";
import { badge, childLink, errorMessage, facts, muted, nodeLink, nothing, pageHeader, searchField, section, withCode } from "./components.js";
import { withWarnings } from "./dialog.js";
import { h } from "./dom.js";
import { age, clock, count, duration, humanize, preciseDuration, sanitize } from "./format.js";
import { isStale, runLevel } from "./health.js";
import { resource } from "./poll.js";
import { link, param } from "./routes.js";
import { eventKey, keyOf, store } from "./store.js";
import { sorted, table } from "./table.js";

const maxRows = 200;

function describeTiming({ cron, time_zone: zone = "UTC", every, at }) {
  if (cron) return `${cron} (${zone})`;
  return every ? `every ${every}` : `once at ${clock(at)}`;
}

function describeNext(s) {
  if (isStale()) return "unknown";
  if (s.paused || s.blocked) return s.paused ? "paused" : "blocked";
  return s.next_run ? `${clock(s.next_run)} (in ${duration(-age(s.next_run))})` : "none";
}

const outcome = (run) => run && badge({ level: runLevel(run.status), label: humanize(run.status) });

const columns = [
  { id: "name", title: "Child", value: eventKey, cell: (s) => [childLink(s.supervisor, s.child), h("p", { class: "muted" }, describeTiming(s.schedule))] },
  { id: "next", title: "Next run", value: (s) => s.next_run ?? "never", cell: describeNext },
  { id: "last", title: "Last run", value: (s) => s.last_run?.status ?? "",
    cell: ({ last_run: run }) => [outcome(run), run?.ended_at && h("p", { class: "muted" }, clock(run.ended_at))] },
];

export const schedulesView = () => ({
  title: "Schedules",
  render() {
    const all = sorted([...store.schedules.values()].filter((s) => eventKey(s).toLowerCase().includes(param("q").toLowerCase())), columns);
    return [
      pageHeader("", "Schedules"),
      h("div", { class: "filters" }, searchField("Filter by name")),
      table("Schedules", columns, all.slice(0, maxRows), eventKey),
      nothing(all.length > maxRows && `Showing ${maxRows} of `, `${count(all.length, "schedule")}. Times are in your time zone.`),
    ];
  },
});

const [startChecks, startCheckPause] = [10, 200];

/** Says what has become of a run. The request returns before the run has a node. */
async function describeStart(c, id) {
  const path = ["v1", "supervisors", c.supervisor, "children", c.id];
  for (let i = 0; i < startChecks; i++) {
    const [{ runs }, child] = await Promise.all([get([...path, "schedule"]), get(path)]).catch(() => [{}, {}]); // the request has succeeded
    if (child.pending_reason) return withWarnings(`A run of ${keyOf(c)} is waiting`, [child.pending_reason]);
    if (child.node || runs?.find((run) => run.id === id)?.attempts > 0) return `Started a run of ${keyOf(c)}`;
    await new Promise((resolve) => setTimeout(resolve, startCheckPause));
  }
  return `A run of ${keyOf(c)} is waiting`;
}

export function scheduleActions(c) {
  const target = keyOf(c);
  const common = { target, args: [c.supervisor, c.id] };
  const s = store.schedules.get(target);
  return s && [
    action({ ...common, op: "run-schedule", label: "Run", disabled: c.node !== undefined, done: ({ run }) => describeStart(c, run),
      text: "An extra run starts as soon as a node can take it. The schedule is not affected." }),
    s.paused ? action({ ...common, op: "resume-schedule", label: "Resume", done: `${target} resumed`, text: "Runs that were due during the pause are skipped." })
      : action({ ...common, op: "pause-schedule", label: "Pause", done: `${target} paused`, text: "No further runs are scheduled. A running command continues, but is not retried." }),
  ];
}

const causesOf = ({ attempt_log: attempts = [], exit, cause }) => [...new Set([
  ...attempts.flatMap((a) => [a.detail ?? a.cause, a.background_killed && "background processes killed"]), attempts.length === 0 && exit, cause,
])].map((text) => text && sanitize(text));

const runColumns = (supervisor, id) => [
  { title: "Scheduled", cell: (r) => [clock(r.scheduled_at), r.manual && muted(" (manual)")] },
  { title: "Outcome", cell: (r) => [outcome(r), h("p", { class: "muted" },
    [r.attempts > 1 && count(r.attempts, "attempt"), r.skipped > 1 && count(r.skipped, "time"), ...causesOf(r)].filter(Boolean).join(", "))] },
  { title: "Node", cell: (r) => nodeLink(r.node) },
  { title: "Duration", numeric: true, cell: (r) => r.started_at && r.ended_at && preciseDuration(Date.parse(r.ended_at) - Date.parse(r.started_at)) },
  { title: "Log", cell: (r) => r.attempt_log && can("read-logs")
    && h("a", { href: `${link.child(supervisor, id)}?run=${r.id}`, "aria-label": `Output of the run at ${clock(r.scheduled_at)}` }, "Output") },
];

/** Returns a function that renders a scheduled child's timing and run history. */
export function scheduleSection(supervisor, id, signal) {
  const latest = resource(2000, signal, () => store.schedules.has(`${supervisor}/${id}`)
    && get(["v1", "supervisors", supervisor, "children", id, "schedule"], stale));
  return () => {
    const s = latest.value;
    return section("Schedule", "", errorMessage(latest.error), s && [
      facts(["Timing", describeTiming(s.schedule)], ["Next run", describeNext(s)], ["Waiting", s.waiting && withCode(s.waiting)], ["Queued", s.queued && clock(s.queued)],
        ["Last success", s.last_success ? clock(s.last_success) : "never"]),
      s.runs && table("Run history", runColumns(supervisor, id), s.runs, (r) => r.id ?? r.scheduled_at),
    ]);
  };
}
