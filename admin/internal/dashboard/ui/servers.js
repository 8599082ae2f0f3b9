// Raft servers, this node's readiness checks and the cluster's settings.

import { demoteAction, replaceAction, upgradeAction } from "./actions.js";
import { get } from "./api.js";
import { badge, empty, facts, icon, muted, nodeLink, pageHeader, section, withCode } from "./components.js";
import { h } from "./dom.js";
import { categories, eventSection } from "./events.js";
import { clock, count, humanize } from "./format.js";
import { isStale, isUnreachable } from "./health.js";
import { resource } from "./poll.js";
import { store } from "./store.js";
import { table } from "./table.js";

function serverStatus(s) {
  if (isUnreachable()) return { level: "idle", label: "unknown" };
  return s.up || s.role === "joining" ? { level: s.up ? "ok" : "busy", label: s.role } : { level: "warn", label: "unhealthy" };
}

function replication(s) {
  if (isUnreachable()) return "unknown";
  if (s.why) return `${s.why} (since ${clock(s.since)})`;
  if (isStale() || !s.up) return "unknown"; // only a leader can tell
  return s.behind === 0 ? "up to date" : `${count(s.behind, "entry", "entries")} behind`;
}

const columns = [
  { id: "name", title: "Server", value: (s) => s.name, cell: (s) => [nodeLink(s.name), h("p", { class: "muted" }, s.addr, s.version && `, ${s.version}`)] },
  { id: "status", title: "Status", value: (s) => serverStatus(s).label, cell: (s) => badge(serverStatus(s)) },
  { title: "Replication", cell: (s) => h("div", { class: "head" }, replication(s), s.role === "joining" ? demoteAction(s) : !s.up && replaceAction(s)) },
];

export function serversView(_, signal) {
  const fromLeader = resource(2000, signal, () => !isStale() && get(["v1", "servers"], { timeout: "1s" }));
  const readiness = resource(2000, signal, () => get(["readyz"]).catch((error) => error.problem)); // a 503 lists the checks too
  const events = eventSection(categories.nodes.matches);
  return {
    title: "Servers",
    render() {
      const { cluster, status } = store;
      const known = !isStale() && fromLeader.value?.servers;
      const servers = known || status.peers;
      const upgradable = cluster.version < cluster.latest_version;
      return [
        pageHeader("", "Servers", upgradable && cluster.older_nodes.length === 0 && upgradeAction()),
        h("p", {}, !isUnreachable() && describeQuorum(servers.filter((s) => s.role !== "joining"))),
        table("Servers", columns, servers, (s) => s.id),
        !known && !isUnreachable() && empty(`This is the view from ${status.node}, not from the leader.`),
        h("div", { class: "columns" },
          section(`Readiness of ${status.node}`, "", h("ul", { class: "checks" }, readiness.value?.checks?.map((c) => h("li", { key: c.name },
            icon(c.ok ? "ok" : "error"), h("span", {}, humanize(c.name)), muted(withCode(c.detail)))))),
          section("Cluster", "", facts(
            ["Version", `${cluster.version}${upgradable ? ` (this node supports ${cluster.latest_version})` : ""}`],
            ["Not upgraded", cluster.older_nodes.map((n) => `${n.node}: ${n.reason}`).join("; ")],
            ["Lease", `${cluster.lease_ttl}, renewed every ${cluster.heartbeat_interval}`],
            ["Fast failover", cluster.fast_failover],
            ["ID", h("code", {}, cluster.id)]))),
        events(),
      ];
    },
  };
}

function describeQuorum(voters) {
  if (voters.length === 0) return "";
  const quorum = Math.floor(voters.length / 2) + 1;
  const spare = voters.filter((s) => s.up).length - quorum;
  const outlook = spare < 0 ? "Too few are healthy." : spare === 0 ? "The next server failure loses quorum." : `The cluster can tolerate ${count(spare, "server failure")}.`;
  return `Quorum requires ${quorum} of ${count(voters.length, "server")}. ${outlook}`;
}
