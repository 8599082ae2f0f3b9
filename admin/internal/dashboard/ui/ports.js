// The tables of published ports and routes.

import { badge, childLink, section, withCode } from "./components.js";
import { h } from "./dom.js";
import { count, number, parseDuration } from "./format.js";
import { isReady, isStale, kindLevel } from "./health.js";
import { link } from "./routes.js";
import { appOf, childrenOf, store } from "./store.js";
import { table } from "./table.js";

const maxNamedNodes = 4;

function target({ supervisor, child }) {
  if (store.children.has(`${supervisor}/${child}`)) return childLink(supervisor, child);
  return h("a", { href: link.supervisor(supervisor), class: "name" }, `${supervisor}/${child}`); // a replica set
}

function listeners({ nodes }) {
  if (isStale()) return "unknown";
  return nodes?.length > 0 && nodes.length <= maxNamedNodes ? nodes.join(", ") : count(nodes?.length ?? 0, "node");
}

// The list of children is more recent than that of ports.
function readiness({ supervisor, child }) {
  if (isStale()) return { level: "idle", label: "unknown" };
  const ready = childrenOf(supervisor).filter((c) => [c.id, c.replica_of].includes(child) && isReady(c)).length;
  return { level: ready > 0 ? "ok" : "warn", label: String(ready) };
}

const columns = [
  { title: "Address", cell: (p) => h("code", {}, p.listen) },
  { title: "Target", cell: target },
  { title: "Open on", cell: listeners },
  { title: "Ready", cell: (p) => badge(readiness(p)) },
];

export const portSection = (ports) => ports.length > 0
  && section("Published ports", "", table("Published ports", columns, ports, (p) => p.listen));

export const routeLink = (r) => h("a", { href: r.url, rel: "noreferrer", class: "name" }, r.url);

export const traffic = ({ requests = 0, failed, latency }) => [count(requests, "request"), failed && `${number(failed)} failed`,
  latency && `${number(Math.ceil(parseDuration(latency)))} ms on average`].filter(Boolean).join(", ");

function routeState(r) {
  if (isStale()) return readiness(r);
  if (store.supervisors.get(appOf(r.supervisor))?.maintenance) return { level: "warn", label: "maintenance" };
  return r.failure ? { level: kindLevel("route_failing"), label: "failing" } : readiness(r);
}

const routeColumns = [
  { title: "URL", cell: routeLink },
  { title: "Target", cell: target },
  { title: "Ready", cell: (r) => badge(routeState(r)) },
  { title: "Last minute", cell: (r) => (isStale() ? "unknown" : traffic(r)) },
  { title: "Problems", cell: (r) => withCode([r.failure ?? [], r.problems ?? []].flat().join("; ")) },
];

export const routeSection = (routes) => routes.length > 0 && section("Routes", "", table("Routes", routeColumns, routes, (r) => r.url));
