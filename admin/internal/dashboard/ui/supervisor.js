import { childActions, hasVersion3, supervisorActions } from "./actions.js";
import { can } from "./api.js";
import { adviceList, appSummary } from "./apps.js";
import { badge, facts, intensityMeter, linkButton, muted, notFound, pageHeader, section, strategies, strategyIcon, supervisorLink } from "./components.js";
import { h } from "./dom.js";
import { eventSection } from "./events.js";
import { clock, count, duration, humanize, number, parseDuration, sanitize } from "./format.js";
import { describeFailure, hasFailed, problemsOf, supervisorStatusOf } from "./health.js";
import { portSection, routeSection } from "./ports.js";
import { problemList } from "./problems.js";
import { replicaSets, rolloutPanel } from "./rollout.js";
import { link } from "./routes.js";
import { inTree, isTopLevel, store } from "./store.js";
import { ChildTable } from "./tree.js";
import { usageTotal } from "./usage.js";

export function supervisorView([name], signal) {
  const table = new ChildTable({ root: name }, signal);
  const events = eventSection((e) => e.supervisor && inTree(e.supervisor, name));
  const usage = usageTotal({ supervisor: name }, signal);
  const summary = isTopLevel({ name }) && appSummary(name, signal);
  return {
    title: name,
    render() {
      const s = store.supervisors.get(name);
      const problems = problemsOf(name);
      if (!s) return [notFound(`Supervisor ${name}`), problemList(problems)]; // such as its failed first apply
      return [
        header(s),
        h("p", { class: "status-line" }, badge(supervisorStatusOf(s)), s.reason && muted(` (${sanitize(humanize(s.reason))})`)),
        problemList(problems),
        adviceList([s]),
        hasFailed(s) && !problems.some((p) => p.subject === name && p.crash) && h("p", {}, describeFailure(s)),
        rolloutPanel(s),
        summary && summary(s),
        s.status !== "stopped" && [replicaSets(s), routeSection(store.routes.filter((r) => inTree(r.supervisor, name))),
          portSection(store.ports.filter((p) => inTree(p.supervisor, name))), section("Children", "", table.render())],
        section("Supervision", "", facts(
          ["Strategy", [strategyIcon(s.strategy), h("code", {}, s.strategy), muted(strategies[s.strategy].text)]],
          ["Restart intensity", [intensityMeter(s), muted(describeIntensity(s.restart_intensity))]],
          ["Restarts", `${number(s.total_restarts)} (${number(s.node_failure_restarts)} after node failures)`],
          ["Usage", usage()],
          ["Started", Date.parse(s.started_at) > 0 && clock(s.started_at)])),
        events(),
      ];
    },
    afterRender: () => table.afterRender(),
  };
}

function header(s) {
  const logs = can("read-logs") && s.status !== "stopped" && linkButton("Logs", link.logs(s.name));
  if (!isTopLevel(s)) {
    const asChild = store.children.get(s.name);
    return pageHeader(["Supervisor in ", supervisorLink(s.name.slice(0, s.name.lastIndexOf("/")))], s.name, logs, asChild && childActions(asChild));
  }
  return pageHeader("App", s.name, logs,
    can("apply-manifest") && [linkButton("Edit", link.editor(s.name)), hasVersion3() && linkButton("History", link.history(s.name))],
    supervisorActions(s));
}

function describeIntensity({ max_restarts: max, within, exceeded }) {
  const effect = exceeded === "wait" ? "further restarts are delayed" : "the supervisor stops";
  return `Beyond ${count(max, "restart")} in ${duration(parseDuration(within))}, ${effect}.`;
}
