// Those who decide together: who leads, how far each has the log, and what holds for the whole cluster.

import { actsOn } from "./actions.js";
import { offer } from "./offer.js";
import { read } from "./api.js";
import { changed, cluster } from "./store.js";
import { h } from "./dom.js";
import { happenings } from "./events.js";
import { button, facts, glyph, toNode } from "./components.js";
import { clock, count, millis } from "./format.js";

export function servers() {
  let own;
  let list; // as the leader finds them
  let ready;
  const look = async () => {
    [own, ready, list] = await Promise.all([
      read(["v1", "cluster"], { consistency: "stale" }).catch(() => own),
      read(["readyz"]).catch((error) => error.problem ?? ready), // its no has the checks too
      read(["v1", "servers"], { timeout: "1s" }).then((a) => a.servers, () => undefined),
    ]);
    changed();
  };
  look();
  const timer = setInterval(look, 3000);
  const history = happenings((e) => e.type === "leader_changed" || e.type.startsWith("node_"));
  return {
    title: () => "Servers",
    see: () => [
      h("header", { class: "title" }, h("h1", { tabindex: -1 }, "Servers"),
        own && own.version < own.latest_version && own.older_nodes.length === 0 && offer("upgrade") && button("Use the new version", () => actsOn.cluster.upgrade())),
      h("p", {}, majority((list ?? cluster.status.peers ?? []).filter((s) => s.role !== "joining").length)),
      h("ul", { class: "servers", "aria-label": "Servers" }, (list ?? cluster.status.peers ?? []).map(server)),
      !list && cluster.loaded && h("p", { class: "quiet" }, `As ${cluster.status.node} finds them: no leader has answered.`),
      h("div", { class: "columns" },
        h("section", {}, h("h2", {}, "This node"), h("p", { class: "quiet" }, `${cluster.status.node} serves this page.`),
          h("ul", { class: "checks" }, (ready?.checks ?? []).map((c) => h("li", { key: c.name }, glyph(c.ok ? "well" : "bad"), h("span", {}, c.name.replaceAll("_", " ")), h("span", { class: "quiet" }, c.detail))))),
        h("section", {}, h("h2", {}, "Cluster"), own && facts(["Version", `${own.version}${own.version < own.latest_version ? `; the program reads ${own.latest_version}` : ""}`],
          ["Lease", `${own.lease_ttl}, renewed every ${own.heartbeat_interval}`], ["Fast failover", own.fast_failover],
          ["Still older", own.older_nodes.map((n) => `${n.node}: ${n.reason}`).join("; ")], ["Id", h("code", {}, own.id)]))),
      h("h2", {}, "What has happened"), history.see(),
    ],
    end: () => clearInterval(timer),
  };
}

function majority(n) {
  const spare = Math.ceil(n / 2) - 1;
  return n === 0 ? "" : `${count(n, "server")} decide together. ${n - spare} must be up; the loss of ${spare === 0 ? "one stops all decisions" : `${spare} stops nothing`}.`;
}

const roles = { leader: "leads", follower: "follows", joining: "joins" };

function server(s) {
  const lease = cluster.nodes.get(s.name)?.lease_expires_in;
  return h("li", { key: s.id },
    glyph(s.up ? "well" : "bad"), toNode(s.name), h("span", { class: "role" }, s.up || s.role === "joining" ? roles[s.role] : "is not up"),
    h("span", { class: "quiet" }, s.why || (s.behind === 0 ? "has the whole log" : `is ${count(s.behind, "entry", "entries")} behind`)),
    h("span", { class: "quiet" }, s.up ? lease && `lease for ${(millis(lease) / 1000).toFixed(1)} s` : `since ${clock(s.since)}`),
    h("span", { class: "acts" },
      !s.up && offer("replaceServer") && button("Replace its disk", () => actsOn.server.replace(s)),
      s.role === "joining" && offer("removeServer") && button("End its join", () => actsOn.server.remove(s))),
    h("code", { class: "quiet where" }, `${s.addr}, ${s.version}`));
}
