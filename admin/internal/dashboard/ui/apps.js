// Apps, which are the top-level supervisors: their list, and the summary that begins an app's page.

import { can, get, stale } from "./api.js";
import { backupState } from "./backups.js";
import { abbreviated, badge, facts, intensityMeter, muted, nodeLink, nothing, section, supervisorLink, withCode } from "./components.js";
import { h } from "./dom.js";
import { age, bytes, capitalize, clock, duration, parseDuration } from "./format.js";
import { hasFailed, isStale, kindLevel, supervisorStatusOf } from "./health.js";
import { resource } from "./poll.js";
import { routeLink, traffic } from "./ports.js";
import { link } from "./routes.js";
import { appOf, commandOf, inTree, isTopLevel, memo, store, workers } from "./store.js";
import { table } from "./table.js";
import { sizeOf } from "./volumes.js";

const [maxApps, maxInCell, maxInSummary] = [20, 3, 10];

const lines = (items, max = maxInSummary) => items.length > 0 && h("ul", { class: "lines" },
  items.slice(0, max).map((item) => h("li", {}, item)), items.length > max && h("li", {}, muted(`and ${items.length - max} more`)));

const when = (time) => `${clock(time)} (${duration(age(time))} ago)`;
const ownedBy = (s, list) => list.filter((item) => inTree(item.supervisor, s.name));
const addresses = (s) => [...ownedBy(s, store.routes).filter((r) => !r.redirects_to).map(routeLink), ...ownedBy(s, store.ports).map((p) => h("code", {}, p.listen))];

const versionOf = (c) => commandOf(c).image ?? commandOf(c).bundle;
const versioned = memo(() => Map.groupBy(workers().filter(versionOf), (c) => appOf(c.supervisor)), () => store.children);

/** Lists each image or bundle with its users. During a rollout, a set appears with both versions. */
const versions = (s, shorten = (version) => version) => [...Map.groupBy(versioned().get(s.name) ?? [], versionOf)]
  .map(([version, users]) => [abbreviated(shorten(version)), " ", muted([...new Set(users.map((c) => c.replica_of ?? c.id))].slice(0, maxInCell).join(", "))]);

const nameAndTag = (image) => image.split("/").at(-1).replace(/(:.*)@.*/, "$1");

function requests(s) {
  const routes = ownedBy(s, store.routes);
  const sum = (field) => routes.reduce((n, r) => n + (r[field] ?? 0), 0);
  const label = isStale() ? "unknown" : traffic({ requests: sum("requests"), failed: sum("failed") });
  return routes.length > 0 && (!isStale() && routes.some((r) => r.failure) ? badge({ level: kindLevel("route_failing"), label }) : label);
}

function rolloutNote({ rollout, mixed_versions: mixed, apply_failed: failed }) {
  if (rollout?.status === "running") return muted(" rolling out");
  if (mixed) return muted(" mixed versions");
  return rollout?.status === "failed" ? muted(` last ${rollout.kind} failed`) : failed && muted(" last apply failed");
}

const columns = [
  { title: "App", cell: (s) => supervisorLink(s.name) },
  { title: "Status", cell: (s) => [badge(supervisorStatusOf(s)), rolloutNote(s)] },
  { title: "Address", cell: (s) => lines(addresses(s), maxInCell) },
  { title: "Version", cell: (s) => lines(versions(s, nameAndTag), maxInCell) },
  { title: "Last minute", cell: requests },
  { title: "Recent restarts", cell: (s) => [intensityMeter(s), muted(` in ${duration(parseDuration(s.restart_intensity.within))}`)] },
];

/** Lists the servers' advice about supervisors. It is not a problem, so it has no level. */
export const adviceList = (supervisors) => !isStale()
  && supervisors.flatMap((s) => s.advice ?? []).slice(0, maxInSummary).map((text) => h("p", { class: "muted advice" }, withCode(capitalize(text))));

export function appList() {
  const all = [...store.supervisors.values()].filter((s) => isTopLevel(s) && (s.status !== "stopped" || hasFailed(s) || s.maintenance));
  return section("Apps", h("a", { href: link.children() }, "All children"),
    all.length > 0 ? table("Apps", columns, all.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, maxApps), (s) => s.name)
      : nothing("No apps are running. ", can("apply-manifest") && h("a", { href: link.editor() }, "Apply a manifest")),
    all.length > maxApps && h("p", { class: "more" }, h("a", { href: link.children() }, `and ${all.length - maxApps} more`)),
    adviceList(all));
}

/** Viewers cannot read the history, so they see only what the last rollout reveals. */
function lastDeploy({ rollout, mixed_versions: mixed, apply_failed: failed, started_at: started }, revision) {
  const isRecordReplaced = rollout?.kind !== "apply" || rollout.status === "succeeded"; // by a scale or a restart
  if (failed && isRecordReplaced) return mixed ? "incomplete" : "failed";
  if (rollout?.kind === "apply" && (!revision || rollout.status !== "succeeded")) return `${when(rollout.started_at)}, ${rollout.status}`;
  if (revision) return `${when(revision.time)}, revision ${revision.revision}${revision.by ? ` by ${revision.by}` : ""}`;
  return !rollout && Date.parse(started) > 0 && when(started);
}

const volumeLine = (v) => [h("a", { href: link.volumes(), class: "name" }, v.name), v.node && [" on ", nodeLink(v.node)],
  sizeOf(v) !== undefined && `, ${bytes(sizeOf(v))}`, v.problem && withCode(`: ${v.problem}`)];

const backupLine = (b, status) => [h("a", { href: link.backups(), class: "name" }, b.name.split("/")[1]), " ", backupState(b, status), b.last && ` ${when(b.last)}`];

/** Returns a function that renders the summary of the app with this name. */
export function appSummary(name, signal) {
  const watch = (operation, version, path, query) => resource(5000, signal,
    () => store.supervisors.has(name) && store.cluster.version >= version && can(operation) && get(["v1", ...path], query));
  const history = watch("list-revisions", 3, ["supervisors", name, "history"], stale);
  const [volumes, backups] = [watch("list-volumes", 5, ["volumes"]), watch("list-backups", 6, ["backups"])];
  return (s) => {
    const saved = backups.value?.backups?.filter((b) => b.name.startsWith(`${name}/`)) ?? [];
    return facts(
      ["Address", lines(addresses(s))],
      ["Version", lines(versions(s))],
      ["Last deploy", lastDeploy(s, history.value?.revisions?.at(-1))],
      ["Last minute", requests(s)],
      ["Volumes", volumes.error ? "unknown" : lines(ownedBy(s, volumes.value?.volumes ?? []).map(volumeLine))],
      ["Last backup", backups.error ? "unknown" : saved.length > 0 && [lines(saved.map((b) => backupLine(b, backups.value))), muted(withCode(backups.value.problem))]]);
  };
}
