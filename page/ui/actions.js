// What one can do, in the words of what will happen.

import { change } from "./api.js";
import { ask } from "./dialog.js";
import { childrenOf, cluster } from "./store.js";
import { h } from "./dom.js";
import { children, count } from "./format.js";

/** haste lets one choose not to wait for a child to stop by itself. */
function haste() {
  let now = false;
  return {
    more: () => h("label", { class: "haste" }, h("input", { type: "checkbox", onchange: (e) => (now = e.target.checked) }), "Kill it at once, without waiting for it to stop"),
    query: () => (now ? { now: "true" } : {}),
  };
}

/** again is what a restart is for a child: one that rests is started. */
export const again = (c) => (c.status === "stopped" || c.status === "exited" ? "Start" : "Restart");

const at = (c) => ["v1", "supervisors", c.supervisor, "children", c.id];
const name = (c) => `${c.supervisor}/${c.id}`;

/** actsOn asks, and does. */
export const actsOn = {
  child: {
    restart: (c, how = haste()) => ask({
      title: `${again(c)} ${name(c)}`,
      says: [c.node ? `It is stopped on ${c.node}, and started again on the node that its selector chooses.` : "It is started now, on the node that its selector chooses.",
        "No other child is touched, and the restart window does not count it."],
      more: c.node && how.more,
      does: `${again(c)} it`,
      act: async () => {
        const now = await change("POST", [...at(c), "restart"], { query: how.query() });
        return `${name(c)} runs again${now.node ? ` on ${now.node}` : ""}`;
      },
    }),
    stop: (c, how = haste()) => ask({
      title: `Stop ${name(c)}`,
      says: "It is stopped and stays so until somebody starts it again. Its siblings run on, and the restart window does not count it.",
      more: c.node && how.more,
      does: "Stop it",
      act: () => change("POST", [...at(c), "stop"], { query: how.query() }).then(() => `${name(c)} is stopped`),
    }),
    signal: (c) => {
      let signal = "SIGHUP";
      ask({
        title: `Signal ${name(c)}`,
        says: "The signal goes to the command's own process. If the command ends on it, it has ended by itself and its supervisor decides.",
        more: () => h("label", {}, "Signal ", h("select", { onchange: (e) => (signal = e.target.value) },
          ["SIGHUP", "SIGUSR1", "SIGUSR2", "SIGINT", "SIGQUIT", "SIGTERM", "SIGKILL"].map((s) => h("option", { key: s }, s)))),
        does: "Send it",
        act: () => change("POST", [...at(c), "signal"], { body: JSON.stringify({ signal }) }).then(() => `${signal} was sent to ${name(c)}`),
      });
    },
    terminate: (c, how = haste()) => ask({
      title: `Remove ${name(c)}`, danger: true,
      says: [`It is stopped${c.node ? ` on ${c.node}` : ""} and taken out of ${c.supervisor}, with its spec.`, "To have it again, start it anew or apply the manifest."],
      more: c.node && how.more,
      does: "Stop and remove it",
      act: () => change("DELETE", at(c), { query: how.query() }).then(() => `${name(c)} is gone`),
    }),
  },
  supervisor: {
    stop: (s) => ask({
      title: `Stop supervisor ${s.name}`, danger: true,
      says: [`Its ${children(childrenOf(s.name, true).filter((c) => c.type !== "supervisor").length)} are stopped in reverse start order, on all nodes; then the supervisor itself.`,
        "To have them again, start the supervisor with its manifest."],
      does: "Stop them all",
      act: () => change("DELETE", ["v1", "supervisors", s.name], { query: { reason: "stopped in the dashboard" } }).then(() => `${s.name} has stopped`),
    }),
  },
  node: {
    drain: (n) => ask({
      title: `Drain ${n.name}`,
      says: [`Its ${children(n.child_count)} move to other nodes, a few at a time. What no other node can take stays and runs on.`,
        `${n.name} takes no children until you end this, also when it starts again. It goes on voting and answering.`],
      does: "Drain it",
      act: () => change("POST", ["v1", "nodes", n.name, "drain"]).then(() => `${n.name} is being drained`),
    }),
    undrain: (n) => ask({
      title: `Let ${n.name} take children again`,
      says: "New and moving children may be placed there. What has moved away stays where it is; even out the nodes to bring some back.",
      does: "Let it",
      act: () => change("POST", ["v1", "nodes", n.name, "undrain"]).then(() => `${n.name} takes children again`),
    }),
    remove: (n) => ask({
      title: `Forget ${n.name}`, danger: true,
      says: "The cluster forgets this node, and another one may have its name. Should its process come back, it stops what it still runs and joins anew.",
      does: "Forget it",
      act: () => change("DELETE", ["v1", "nodes", n.name]).then(() => `${n.name} is forgotten`),
    }),
    lead: (n) => ask({
      title: `Let ${n.name} lead`,
      says: `${cluster.status.leader} hands the leadership over. No child is touched.`,
      does: "Hand it over",
      act: () => change("POST", ["v1", "raft", "transfer-leadership"], { query: { to: n.name } }).then((now) => `${now.leader} leads`),
    }),
  },
  server: {
    add: (n) => ask({
      title: `Make ${n.name} a server`,
      says: ["It gets the log first, and its vote when all other servers are up. Its children run on.", "An even number of servers stands no more losses than one less: add two."],
      does: "Make it a server",
      act: () => change("POST", ["v1", "servers"], { body: JSON.stringify({ name: n.name }) }).then(joined),
    }),
    remove: (s) => ask({
      title: s.role === "joining" ? `End the join of ${s.name}` : `Make ${s.name} an agent`, danger: true,
      says: "It votes no more and runs on with its children. This is refused when the servers that stay could not go on.",
      does: s.role === "joining" ? "End it" : "Make it an agent",
      act: () => change("DELETE", ["v1", "servers", s.name]).then(() => `${s.name} is no server any more`),
    }),
    replace: (s) => ask({
      title: `Replace the disk of ${s.name}`, danger: true,
      says: ["For a server that was reinstalled or has lost its data: start it with an empty data_dir under its old name first.", "It joins as a new server, and the former one is removed. What its former disk had counts no more."],
      does: "Replace it",
      act: () => change("POST", ["v1", "servers", s.name, "replace"]).then(joined),
    }),
  },
  cluster: {
    async rebalance() {
      let moves;
      let failed = "";
      const again = ask({
        title: "Even out the nodes",
        says: "Children move one by one: each is stopped, then started on its new node. Nothing is counted as a restart.",
        more: () => (failed ? h("p", { class: "failed", role: "alert" }, failed)
          : !moves ? h("p", { class: "quiet" }, "Looking at what would move")
            : moves.length === 0 ? h("p", {}, "Nothing is to move: the nodes are as even as the selectors permit.")
              : [h("p", {}, `${children(moves.length)} would move:`), moveList(moves)]),
        ready: () => moves?.length > 0,
        does: "Move them",
        act: () => change("POST", ["v1", "rebalance"]).then((done) => `${count(done.moves.length, "child moves", "children move")}`),
      });
      try {
        ({ moves } = await change("POST", ["v1", "rebalance"], { query: { dry_run: "true" } }));
      } catch (error) {
        failed = error.message;
      }
      again();
    },
    upgrade: () => ask({
      title: "Use what the new version brought", danger: true,
      says: ["All nodes run it already. From now on the former version is refused, for good: this is the last step of an upgrade."],
      does: "Upgrade the cluster",
      act: () => change("POST", ["v1", "cluster", "upgrade"]).then((now) => `The cluster has version ${now.version}`),
    }),
  },
};

const joined = (s) => (s.role === "joining" ? `${s.name} joins: ${s.why}` : `${s.name} is a server`);

const listed = 100;

const moveList = (moves) => h("ul", { class: "move-list" },
  moves.slice(0, listed).map((m) => h("li", {}, `${m.supervisor}/${m.child}`, h("span", { class: "quiet" }, ` ${m.from_node} → ${m.to_node}`))),
  moves.length > listed && h("li", {}, `and ${moves.length - listed} more`));
