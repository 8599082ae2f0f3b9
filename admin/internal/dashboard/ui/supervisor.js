import { childActions, hasVersion3, removeAction, supervisorActions } from "./actions.js";
import { can, get, lockOf, stale, unlessMissing } from "./api.js";
import { adviceList, appSummary } from "./apps.js";
import { badge, facts, intensityMeter, linkButton, muted, notFound, pageHeader, section, strategies, strategyIcon, supervisorLink, withCode } from "./components.js";
import { h } from "./dom.js";
import { eventSection } from "./events.js";
import { bytes, clock, count, duration, humanize, number, parseDuration, sanitize, since } from "./format.js";
import { describeFailure, hasFailed, isStale, problemsOf, supervisorStatusOf } from "./health.js";
import { resource } from "./poll.js";
import { portSection, routeSection } from "./ports.js";
import { problemList } from "./problems.js";
import { replicaSets } from "./replica-sets.js";
import { rolloutPanel } from "./rollout.js";
import { link } from "./routes.js";
import { inTree, isTopLevel, store } from "./store.js";
import { ChildTable } from "./tree.js";
import { usageTotal } from "./usage.js";

export function supervisorView([name], signal) {
  const table = new ChildTable({ root: name }, signal);
  const events = eventSection((e) => e.supervisor && inTree(e.supervisor, name));
  const usage = usageTotal({ supervisor: name }, signal);
  const summary = isTopLevel({ name }) && appSummary(name, signal);
  const rollout = rolloutPanel(() => name, signal);
  const ended = resource(2000, signal, () => !store.supervisors.has(name)
    && get(["v1", "supervisors", name, "children"], { ...stale, status: "ended" }).catch(unlessMissing));
  return {
    title: name,
    render() {
      const s = store.supervisors.get(name);
      const problems = problemsOf(name);
      const failedToStart = ended.value?.children?.some((c) => !c.last_exit) || problems.some((p) => p.subject === name);
      if (!s && failedToStart && summary && !isStale()) return [failedStart(name), problemList(problems), events()];
      if (!s) return [notFound(`Supervisor ${name}`), problemList(problems)];
      return [
        header(s),
        h("p", { class: "status-line" }, badge(supervisorStatusOf(s)), s.reason && muted(` (${sanitize(humanize(s.reason))})`)),
        !isStale() && s.maintenance && maintenanceNotice(s),
        lockOf(name) && h("p", { class: "muted" }, withCode(`Your token can only read this app: ${lockOf(name)}`)),
        problemList(problems),
        adviceList([s]),
        hasFailed(s) && !problems.some((p) => p.subject === name && p.crash) && h("p", {}, describeFailure(s)),
        rollout(),
        summary && summary(s),
        s.status !== "stopped" && [replicaSets(s), routeSection(store.routes.filter((r) => inTree(r.supervisor, name))),
          portSection(store.ports.filter((p) => inTree(p.supervisor, name))), section("Children", "", table.render())],
        section("Supervision", "", facts(
          ["Strategy", [strategyIcon(s.strategy), h("code", {}, s.strategy), muted(strategies[s.strategy].text)]],
          ["Restart intensity", [intensityMeter(s), muted(describeIntensity(s.restart_intensity))]],
          ["Restarts", `${number(s.total_restarts)} (${number(s.node_failure_restarts)} after node failures)`],
          ["Retained state", retainedState(s)],
          ["Usage", usage()],
          ["Started", Date.parse(s.started_at) > 0 && clock(s.started_at)])),
        events(),
      ];
    },
    afterRender: () => table.afterRender(),
  };
}

/** The cluster has no record of such an app, except for its failure and its logs. */
const failedStart = (name) => [
  pageHeader("App", name, can("read-logs") && linkButton("Logs", link.logs(name)),
    can("apply-manifest", name) && linkButton("Edit", link.editor(name)), removeAction(name)),
  h("p", { class: "status-line" }, badge({ level: "warn", label: "not running" }), muted(" (its first apply failed)")),
];

function maintenanceNotice({ name, maintenance: { message, allow = [], since: began } }) {
  const visitors = allow.length > 0 ? `Visitors, except those from ${allow.join(", ")},` : "Visitors";
  return h("p", { key: "maintenance", class: "warning maintenance" }, `In maintenance ${since(began)}. ${visitors} get a notice with status 503`,
    message && [": ", h("q", {}, sanitize(message))], ". ", can("apply-manifest", name) && withCode(`To end it, run \`supnode maintenance off ${name}\`.`));
}

function retainedState({ retained_keys: keys = [], retained_checkpoints: checkpoints = [] }) {
  const paths = (r) => r.children.map((id) => `${r.supervisor}/${id}`).join(", ") + (r.count > r.children.length ? ` and ${number(r.count - r.children.length)} more` : "");
  return [...keys.map((r) => `${count(r.keys, "key")} of ${r.supervisor} (${bytes(r.bytes)})`), ...checkpoints.map((r) => `${paths(r)} (${bytes(r.bytes)})`)].join("; ");
}

function header(s) {
  const logs = can("read-logs") && linkButton("Logs", link.logs(s.name));
  if (!isTopLevel(s)) {
    const asChild = store.children.get(s.name);
    return pageHeader(["Supervisor in ", supervisorLink(s.name.slice(0, s.name.lastIndexOf("/")))], s.name, logs, asChild && childActions(asChild));
  }
  return pageHeader("App", s.name, logs,
    can("apply-manifest", s.name) && linkButton("Edit", link.editor(s.name)),
    can("apply-manifest") && hasVersion3() && linkButton("History", link.history(s.name)),
    supervisorActions(s));
}

function describeIntensity({ max_restarts: max, within, exceeded }) {
  const effect = exceeded === "wait" ? "further restarts are delayed" : "the supervisor stops";
  return `Beyond ${count(max, "restart")} in ${duration(parseDuration(within))}, ${effect}.`;
}
