import { nodeActions } from "./actions.js";
import { get, isLimited } from "./api.js";
import { badge, childLink, facts, notFound, pageHeader, section, withCode } from "./components.js";
import { h } from "./dom.js";
import { eventSection } from "./events.js";
import { bytes, childCount, parseDuration, preciseDuration, since } from "./format.js";
import { drainOf, isStale, nodeStatusOf } from "./health.js";
import { resource } from "./poll.js";
import { store, workers } from "./store.js";
import { ChildTable } from "./tree.js";
import { hostMeters, usageTotal } from "./usage.js";

export function nodeView([name], signal) {
  const table = new ChildTable({ node: name }, signal);
  const events = eventSection((e) => [e.node, e.from_node, e.to_node].includes(name));
  const usage = usageTotal({ node: name }, signal);
  const host = hostMeters({ node: name }, signal);
  const fromLeader = resource(2000, signal, () => !isStale() && get(["v1", "nodes", name], { timeout: "1s" }));
  return {
    title: name,
    render() {
      const n = store.nodes.get(name);
      if (!n) return notFound(`Node ${name}`);
      const { lease_expires_in: lease, memory } = fromLeader.value ?? {};
      const drain = !isStale() && drainOf(n);
      const { staying, volumes, wait } = (drain && store.drains.get(name)) || {};
      return [
        pageHeader("Node", name, nodeActions(n)),
        h("p", { class: "status-line" }, badge(nodeStatusOf(n)), !isStale() && !drain?.finished && ` ${since(n.since)}`),
        drain && h("p", { class: "drain" }, drain.finished && "The drain has finished. ", `${name} is ${drain.text}.`,
          !drain.finished && wait?.reason && withCode(` Waiting for ${wait.child ?? "a supervisor"}: ${wait.reason}.`)),
        volumes?.length > 0 && h("p", { class: "warning" }, `A drain does not move volumes, and ${name} has the only current copy of ${volumes.join(", ")}.`),
        facts(
          ["Role", n.role === "agent" ? "agent" : `server${isStale() || n.status === "down" ? "" : ` (${n.role})`}`],
          ["Children", isStale() ? "unknown" : childCount(isLimited() ? workers().filter((c) => c.node === name).length : n.child_count)],
          ["Host", host(name)],
          ["Usage", usage()],
          ["Memory", memory && `${bytes(memory.reserved_bytes)} reserved, ${bytes(Math.max(0, memory.capacity_bytes - memory.reserved_bytes))} free`],
          ["Address", n.addr],
          ["Lease", lease && `${preciseDuration(parseDuration(lease))} remaining`],
          ["Tags", Object.entries(n.tags).map(([k, v]) => h("code", { key: k }, `${k}=${v}`))],
          ["Behaviors", n.behaviors.join(", ")]),
        childNotes("Children that cannot move", staying, (s) => s.reason),
        childNotes("Orphans", n.orphans, (o) => `incarnation ${o.incarnation} was replaced but may still be running here`),
        section("Children", "", table.render()),
        events(),
      ];
    },
    afterRender: () => table.afterRender(),
  };
}

const childNotes = (title, items, describe) => items?.length > 0
  && section(title, "", h("ul", {}, items.map((item) => h("li", {}, childLink(item.supervisor, item.child), withCode(`: ${describe(item)}`)))));
