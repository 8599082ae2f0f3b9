// Rollout progress and replica sets.

import { action } from "./actions.js";
import { can } from "./api.js";
import { badge, childLink, muted, section, withCode } from "./components.js";
import { h } from "./dom.js";
import { childCount, clock, count, humanize, number, since } from "./format.js";
import { awaitsOwnNode, isStale, problemOf } from "./health.js";
import { link } from "./routes.js";
import { childrenOf, notify } from "./store.js";
import { table } from "./table.js";

const levels = { running: "busy", succeeded: "ok", failed: "error", cancelled: "warn" };

/** Shows a supervisor's current or last rollout, if any. */
export function rolloutPanel({ name, status, rollout: r, mixed_versions: mixed }) {
  if (!r || status === "stopped" || isStale()) return "";
  const running = r.status === "running";
  const label = `${r.kind === "restart" ? "Rolling restart" : "Rollout"} ${running ? "in progress" : r.status}`;
  return h("section", { key: "rollout", class: "rollout", "aria-label": "Rollout" },
    h("div", { class: "head" },
      h("p", {}, badge({ level: levels[r.status], label }), muted(" ", running ? since(r.started_at) : r.ended_at && `at ${clock(r.ended_at)}`)),
      running && action({ op: "cancel-rollout", args: [name], label: "Cancel rollout", target: `of ${name}`, danger: true,
        done: `Rollout of ${name} cancelled`, dismiss: "Keep running",
        text: "Children being replaced revert to their previous spec. Those already updated keep the new one; use History to roll them back." })),
    r.status !== "succeeded" && h("progress", { max: Math.max(1, r.total), value: r.done, "aria-label": "Rollout progress" }),
    h("p", { class: "muted" }, `${number(r.done)} of ${childCount(r.total)} updated.`,
      r.skipped > 0 && ` ${number(r.skipped)} skipped.`,
      r.current?.length > 0 && ` Replacing ${r.current.join(", ")}.`,
      r.waiting && withCode(` Waiting: ${r.waiting}.`),
      r.failed_child && [" ", pathLink(`${name}/${r.failed_child}`),
        r.code === "conflict" ? " was left running because no other replica would serve." : ` failed (${humanize(r.code)}).`]),
    mixed && !running && h("p", { class: "warning" }, "Mixed versions: an apply has changed only some children. Apply a manifest or roll back."));
}

const pathLink = (path) => childLink(path.slice(0, path.lastIndexOf("/")), path.slice(path.lastIndexOf("/") + 1));

function countInput(current) {
  let wanted = current;
  const oninput = (e) => {
    wanted = e.target.valueAsNumber;
    notify();
  };
  return {
    ready: () => Number.isInteger(wanted) && wanted >= 0 && wanted !== current,
    options: () => ({ body: JSON.stringify({ count: wanted }) }),
    fields: () => [
      h("label", { class: "option" }, "Replicas", h("input", { type: "number", min: 0, required: true, ref: (e) => (e.value = current), oninput })),
      wanted >= 0 && wanted < current && h("p", { class: "warning" }, `This removes ${count(current - wanted, "replica")}.`),
    ],
  };
}

function setActions(supervisor, [id, replicas]) {
  const target = `${supervisor}/${id}`;
  return h("div", { class: "actions" },
    replicas[0]?.behavior === "exec" && can("read-logs")
      && h("a", { key: "logs", class: "button", href: link.logs(supervisor, id), "aria-label": `Logs of ${id}` }, "Logs"),
    !replicas[0]?.per_node && action({ op: "scale-set", args: [supervisor, id], label: "Scale", target, done: `${target} scaled`, input: () => countInput(replicas.length),
      text: "Replicas are added or removed at the highest numbers. The others keep running." }),
    replicas.length > 0 && action({ op: "restart-supervisor", args: [supervisor], label: "Restart", target, done: `${target} restarted`,
      input: () => ({ options: () => ({ body: JSON.stringify({ set: id }) }) }),
      text: "The replicas restart in batches. The rollout stops if a restarted replica fails." }));
}

function readyReplicas([, replicas]) {
  if (isStale()) return "unknown";
  const ready = replicas.filter((c) => c.status === "running" && !c.unready).length;
  if (replicas[0]?.schedule) return ready > 0 ? `${ready} running` : "idle";
  const desired = replicas.filter((c) => problemOf(c) || !(["exited", "passive"].includes(c.status) || awaitsOwnNode(c))).length;
  return desired === 0 && replicas.length > 0 ? replicas[0].status : `${ready}/${desired}`;
}

export function replicaSets(s) {
  const sets = [...Map.groupBy(childrenOf(s.name).filter((c) => c.replica_of), (c) => c.replica_of), ...(s.empty_sets ?? []).map((id) => [id, []])];
  const columns = [
    { title: "Set", cell: ([id, replicas]) => [h("span", { class: "name" }, id), replicas[0]?.per_node && " (per node)"] },
    { title: "Ready", cell: readyReplicas },
    { title: "Nodes", cell: ([, replicas]) => [...new Set(replicas.flatMap((c) => c.node ?? []))].sort().join(", ") },
    { title: "Actions", numeric: true, cell: (set) => setActions(s.name, set) },
  ];
  return sets.length > 0 && section("Replica sets", "", table("Replica sets", columns, sets, ([id]) => id));
}
