// A supervisor's replica sets, with buttons to scale and restart them.

import { action, restartAction } from "./actions.js";
import { can } from "./api.js";
import { errorMessage, section } from "./components.js";
import { withWarnings } from "./dialog.js";
import { isApplicable, planDetails, precondition } from "./diff.js";
import { h } from "./dom.js";
import { count, number } from "./format.js";
import { awaitsOwnNode, hostOf, isReady, isStale, problemOf } from "./health.js";
import { dryRun, Plan } from "./plan.js";
import { link } from "./routes.js";
import { childrenOf, notify } from "./store.js";
import { table } from "./table.js";

function countInput(args, current, overrides) {
  let wanted = current;
  const isValid = () => Number.isInteger(wanted) && wanted >= 0;
  const body = () => JSON.stringify({ count: wanted });
  const plan = new Plan("scale-set", args, overrides, () => dryRun(body()));
  const oninput = (e) => {
    wanted = e.target.valueAsNumber;
    isValid() ? plan.update() : notify();
  };
  const describe = (result) => {
    const removed = result.changes.filter((c) => c.action === "stop").length;
    return [removed > 0 && h("p", { class: "warning" }, `This removes ${count(removed, "replica")}.`), planDetails(result)];
  };
  return {
    plan,
    ready: () => isValid() && isApplicable(plan.result),
    options: () => ({ body: body(), headers: precondition(plan.result) }),
    fields: () => [
      h("label", { class: "option" }, "Replicas", h("input", { type: "number", min: 0, required: true, ref: (e) => (e.value = current), oninput })),
      isValid() ? plan.render(describe) : errorMessage(new Error("Enter a whole number of replicas, 0 or more.")),
    ],
  };
}

/** A rolling restart skips replicas that are down, so each is started by itself, as the CLI does. */
const startAction = (target, replicas) => action({
  op: "restart-child", app: target, label: "Start", target, text: "Every replica starts.", done: `${target}: ${number(replicas.length)} started`,
  async perform(write) {
    const failures = [];
    for (const c of replicas) await write("restart-child", [c.supervisor, c.id]).catch((error) => failures.push(error));
    if (failures.length > 0) throw new Error(`${number(replicas.length - failures.length)} of ${count(replicas.length, "replica")} started: ${failures[0].message}`);
  },
});

function setActions(supervisor, [id, replicas]) {
  const [target, args] = [`${supervisor}/${id}`, [supervisor, id]];
  const isDown = replicas.every((c) => ["stopped", "exited"].includes(c.status));
  return h("div", { class: "actions" },
    replicas[0]?.behavior === "exec" && can("read-logs")
      && h("a", { key: "logs", class: "button", href: link.logs(supervisor, id), "aria-label": `Logs of ${id}` }, "Logs"),
    !replicas[0]?.per_node && action({ op: "scale-set", args, label: "Scale", target, input: (overrides) => countInput(args, replicas.length, overrides),
      done: ({ warnings }) => withWarnings(`${target} scaled`, warnings), text: "The set gets the replicas from 1 to this number. Those that remain keep running." }),
    replicas.length > 0 && !replicas[0].schedule && (isDown ? startAction(target, replicas) : restartAction(supervisor, id)));
}

function readyReplicas([, replicas]) {
  if (isStale()) return "unknown";
  const ready = replicas.filter(isReady).length;
  if (replicas[0]?.schedule) return ready > 0 ? `${ready} running` : "idle";
  const desired = replicas.filter((c) => problemOf(c) || !(["exited", "passive"].includes(c.status) || awaitsOwnNode(c))).length;
  return desired === 0 && replicas.length > 0 ? replicas[0].status : `${ready}/${desired}`;
}

export function replicaSets(s) {
  const sets = [...Map.groupBy(childrenOf(s.name).filter((c) => c.replica_of), (c) => c.replica_of), ...(s.empty_sets ?? []).map((id) => [id, []])];
  const columns = [
    { title: "Set", cell: ([id, replicas]) => [h("span", { class: "name" }, id), replicas[0]?.per_node && " (per node)"] },
    { title: "Ready", cell: readyReplicas },
    { title: "Nodes", cell: ([, replicas]) => [...new Set(replicas.flatMap((c) => hostOf(c) ?? []))].sort().join(", ") },
    { title: "Actions", numeric: true, cell: (set) => setActions(s.name, set) },
  ];
  return sets.length > 0 && section("Replica sets", "", table("Replica sets", columns, sets, ([id]) => id));
}
