// The views that list children: all of them, a supervisor's, a node's.

import { actsOn } from "./actions.js";
import { offer } from "./offer.js";
import { childrenOf, cluster, place } from "./store.js";
import { h } from "./dom.js";
import { sinceWords, troubleOf, troubles, windowOf } from "./health.js";
import { happenings } from "./events.js";
import { link } from "./routes.js";
import { button, empty, facts, intensity, strategy, toSupervisor } from "./components.js";
import { Tree } from "./tree.js";
import { changed } from "./store.js";
import { children, clock, count, millis, span, strategies, tally } from "./format.js";

/** filtered is a Tree with what chooses from it: by text, and only those in trouble. */
function filtered(tree, show) {
  let trouble = show === "trouble";
  const base = tree.keep;
  const choose = () => {
    tree.keep = trouble ? (c) => troubleOf(c) && (!base || base(c)) : base;
    changed();
  };
  choose();
  return () => [
    h("div", { class: "filters" },
      h("input", { type: "search", "aria-label": "Only children with this in their names", placeholder: "Filter by name", oninput: (e) => {
        tree.text = e.target.value.trim();
        changed();
      } }),
      h("label", {}, h("input", { type: "checkbox", checked: trouble, onchange: (e) => {
        trouble = e.target.checked;
        choose();
      } }), "Only those in trouble")),
    tree.see(),
  ];
}

export function all([show]) {
  const tree = new Tree({});
  const list = filtered(tree, show);
  return {
    title: () => "Children",
    see: () => [
      h("header", { class: "title" }, h("h1", { tabindex: -1 }, "Children"),
        offer("apply") && h("a", { class: "button", href: link.apply() }, "Apply a manifest")),
      cluster.loaded && cluster.supervisors.size === 0 ? empty("Nothing is supervised yet. Apply a manifest to start.") : "",
      list(),
    ],
    after: () => tree.after(),
    end: () => tree.end(),
  };
}

export function supervisor([name, show]) {
  const tree = new Tree({ root: name });
  const list = filtered(tree, show);
  const history = happenings((e) => e.supervisor === name || e.supervisor?.startsWith(`${name}/`));
  return {
    title: () => name,
    see() {
      const s = cluster.supervisors.get(name);
      if (!s) return missing(`Supervisor ${name}`);
      const parent = name.includes("/") && name.slice(0, name.lastIndexOf("/"));
      return [
        h("header", { class: "title" },
          h("div", {}, h("p", { class: "kind" }, "Supervisor", parent && [" of ", toSupervisor(parent)]), h("h1", { tabindex: -1 }, name)),
          h("div", { class: "acts" },
            offer("apply") && !parent && h("a", { class: "button", href: link.apply(name) }, s.status === "stopped" ? "Start again" : "Change"),
            s.status === "running" && offer("stopSupervisor") && button("Stop", () => actsOn.supervisor.stop(s), { class: "danger" }))),
        s.status !== "running" && h("p", { class: "says bad" }, `It ${s.status === "stopped" ? "has stopped" : `is ${s.status}`}${s.reason ? `: ${s.reason.replaceAll("_", " ")}` : ""}. ${sinceWords(s)}`),
        s.status === "stopped" && h("p", {}, troubles().find((t) => t.key === `s ${name}`)?.why),
        facts(
          ["Children", tally(childrenOf(name)).says],
          ["Strategy", [strategy(s.strategy), h("code", {}, s.strategy), h("span", { class: "quiet" }, strategies[s.strategy])]],
          ["Restart window", [intensity(s), h("span", { class: "quiet" }, windowWords(s))]],
          ["Restarts", `${count(s.total_restarts, "restart")}, ${s.node_failure_restarts} of them after the loss of a node`],
          ["Started", clock(s.started_at)]),
        h("h2", {}, "Children"), list(),
        h("h2", {}, "What has happened"), history.see(),
      ];
    },
    after: () => tree.rows && tree.after(),
    end: () => tree.end(),
  };
}

function windowWords(s) {
  const { max } = windowOf(s);
  const limit = `${count(max, "restart")} in ${span(millis(s.restart_intensity.within))}`;
  return s.restart_intensity.exceeded === "wait" ? `After ${limit} the next one waits for room.` : `One more than ${limit} stops the supervisor.`;
}

export function node([name]) {
  const tree = new Tree({ keep: (c) => place(c) === name });
  const list = filtered(tree);
  const history = happenings((e) => e.node === name || e.from_node === name || e.to_node === name);
  return {
    title: () => name,
    see() {
      const n = cluster.nodes.get(name);
      if (!n) return missing(`Node ${name}`);
      const drained = n.drained || n.status === "draining";
      return [
        h("header", { class: "title" },
          h("div", {}, h("p", { class: "kind" }, n.role === "agent" ? "Node, an agent" : "Node, a server"), h("h1", { tabindex: -1 }, name)),
          h("div", { class: "acts" },
            offer("lead") && n.role === "follower" && n.status === "up" && button("Let it lead", () => actsOn.node.lead(n)),
            offer("addServer") && n.role === "agent" && n.status === "up" && button("Make it a server", () => actsOn.server.add(n)),
            offer("removeServer") && n.role !== "agent" && button("Make it an agent", () => actsOn.server.remove(n)),
            drained && offer("undrain") && button("Let it take children again", () => actsOn.node.undrain(n)),
            !drained && n.status === "up" && offer("drain") && button("Drain", () => actsOn.node.drain(n)),
            offer("remove") && n.role === "agent" && (n.status === "down" || n.status === "left") && button("Forget it", () => actsOn.node.remove(n), { class: "danger" }))),
        n.status !== "up" && h("p", { class: `says ${n.status === "down" ? "bad" : "odd"}` }, `It is ${n.status === "down" ? "lost" : n.status}. ${sinceWords(n)}`),
        facts(
          ["Children", children(n.child_count)],
          ["Role", { leader: "It leads: it decides what runs where.", follower: "It has a copy of the log and a vote.", agent: "It runs children and votes on nothing." }[n.role]],
          ["Address", n.addr],
          ["Lease", n.lease_expires_in && `${(millis(n.lease_expires_in) / 1000).toFixed(1)} s left; without one it stops its children`],
          ["Tags", Object.entries(n.tags).map(([k, v]) => h("code", { key: k }, `${k}=${v}`))],
          ["Behaviors", n.behaviors.join(", ")]),
        h("h2", {}, "Children"), list(),
        h("h2", {}, "What has happened"), history.see(),
      ];
    },
    after: () => tree.rows && tree.after(),
    end: () => tree.end(),
  };
}

export const missing = (what) => (cluster.loaded
  ? [h("h1", { tabindex: -1 }, `${what} is not there`), h("p", {}, "It may have been removed. ", h("a", { href: link.overview() }, "See what there is"))]
  : h("h1", { tabindex: -1 }, "Looking at the cluster"));
