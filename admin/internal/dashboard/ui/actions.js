// Buttons that change the cluster. Each appears only if the user's role allows its operation, and
// states its effect before it runs.

import { APIError, can } from "./api.js";
import { button, checkbox, muted, select } from "./components.js";
import { confirmAction } from "./dialog.js";
import { h } from "./dom.js";
import { childCount, count, number } from "./format.js";
import { isStale } from "./health.js";
import { Overrides } from "./overrides.js";
import { dryRun, Plan } from "./plan.js";
import { inTree, keyOf, store, workers } from "./store.js";

/**
 * Returns a button for the operation op with the path parameters args. done is the success message,
 * or a function of the response. input(overrides) creates the dialog's form: {fields, ready, options, plan}.
 * perform(write, overrides), if given, sends the requests and returns the response. app is a path in the app that
 * it changes. An action that comes and goes with its target's status is disabled instead, so that no other moves.
 */
export function action({ op, args, app = args?.[0], label, target, text, danger, dismiss, done, perform, disabled, input = () => ({}) }) {
  const open = () => {
    const overrides = new Overrides(op);
    const { fields, ready, options = () => ({}), plan } = input(overrides);
    const send = (write) => write(op, args, { ...options(), query: { ...options().query, ...overrides.chosen } });
    const run = async (write) => {
      try {
        const result = await (perform ?? send)(write, overrides.chosen);
        return typeof done === "function" ? await done(result) : done;
      } catch (error) {
        if (error instanceof APIError) plan?.restart(); // otherwise the outcome is unknown, and a retry must be identical
        throw error.code === "etag_mismatch" ? new Error("Nothing was done, because the app has changed. Review the updated plan.") : overrides.offerFor(error);
      }
    };
    confirmAction({
      title: `${label} ${target}`, text, danger, dismiss, ready, run,
      label: () => (plan?.isOutdated ? `${label} anyway` : label),
      fields: () => [
        plan?.isOutdated && h("p", { key: "outdated", class: "warning", role: "alert" }, "The app has changed since you opened this dialog."),
        fields?.(), overrides.fields(),
      ],
    });
  };
  return can(op, app) && button(label, open, { class: danger && "danger", disabled: disabled || isStale() });
}

/** Returns the button for a rolling restart of a supervisor, or of one of its sets. */
export function restartAction(supervisor, set) {
  const target = set ? `${supervisor}/${set}` : supervisor;
  const op = "restart-supervisor";
  return action({
    op, app: supervisor, label: "Restart", target,
    text: "The running children restart in batches. The rollout stops if a restarted child fails.",
    perform: (write, overrides) => write(op, [supervisor], { body: JSON.stringify({ set, ...overrides }) }),
    done({ total, done, skipped }) {
      if (total === 0) throw new Error(`Nothing was restarted, because ${target} has no running children.`);
      if (done === 0) throw new Error("Nothing was restarted, because the children have stopped or no node is eligible to run them again.");
      return `${target}: ${number(done)} restarted${skipped ? `, ${number(skipped)} skipped` : ""}`;
    },
  });
}

/** Returns the button that deletes a stopped app, or the record of a failed first apply. */
export const removeAction = (name, hasState) => action({
  op: "purge-supervisor", args: [name], label: "Remove", target: name, danger: true, done: `${name} removed`,
  text: `${hasState ? `${name} has saved state. ` : ""}Its specs, checkpoints and manifest history are deleted, and its volumes are kept. This cannot be undone.`,
});

const fixed = (options) => () => ({ options: () => options });

function killOption() {
  let now = false;
  return {
    fields: () => checkbox("Kill immediately instead of stopping gracefully", now, (checked) => (now = checked)),
    options: () => ({ query: { now } }),
  };
}

function signalChoice() {
  const signals = ["SIGHUP", "SIGUSR1", "SIGUSR2", "SIGINT", "SIGQUIT", "SIGTERM", "SIGKILL"];
  let [signal] = signals;
  return {
    fields: () => select("Signal to send", signals.map((s) => [s, s]), signal, (choice) => (signal = choice)),
    options: () => ({ body: JSON.stringify({ signal }) }),
  };
}

export function childActions(c) {
  const target = keyOf(c);
  const common = { target, args: [c.supervisor, c.id], input: c.node ? killOption : undefined };
  return [
    !c.schedule && action({ ...common, op: "restart-child", label: ["stopped", "exited"].includes(c.status) ? "Start" : "Restart",
      text: "The child starts on the node that its selector chooses. Siblings are not affected, and this does not count toward the restart intensity.",
      done: (result) => `${target} is ${result.status ?? "running"}${result.node ? ` on ${result.node}` : ""}` }),
    action({ ...common, op: "stop-child", label: "Stop", disabled: c.status === "stopped", done: `${target} stopped`,
      text: c.schedule ? "The active run is cancelled and the schedule is paused until you resume it."
        : "The child stays stopped until it is started again. Nothing is deleted, and its siblings keep running." }),
    c.behavior === "exec" && action({ ...common, op: "signal-child", label: "Signal", disabled: c.status !== "running", input: signalChoice,
      text: "The signal goes to the command's main process. If the command exits, its restart policy applies.", done: `Signal sent to ${target}` }),
    !c.per_node && action({ ...common, op: "terminate-child", label: "Remove", danger: true, done: `${target} removed`,
      text: "The child is stopped, and its spec, names and checkpoint are deleted, with all state that is saved below it. This cannot be undone." }),
  ];
}

/** Reports whether the cluster keeps manifests, stopped supervisors and rollouts. */
export const hasVersion3 = () => store.cluster.version >= 3;

export function supervisorActions(s) {
  const common = { target: s.name, args: [s.name] };
  if (s.status === "stopped") {
    return hasVersion3() && [
      action({ ...common, op: "resume-supervisor", label: "Resume", done: `${s.name} resumed`,
        text: "The supervisor starts again with its retained children and checkpoints." }),
      removeAction(s.name, s.has_state),
    ];
  }
  const retention = hasVersion3() ? "Temporary children are deleted; Resume restores the others with their checkpoints."
    : "Their specs and checkpoints are deleted.";
  return [
    hasVersion3() && restartAction(s.name),
    action({ ...common, op: "stop-supervisor", label: "Stop", danger: true, done: `${s.name} stopped`,
      input: fixed({ query: { reason: "stopped in the dashboard" } }),
      text: `This stops ${childCount(workers().filter((c) => inTree(c.supervisor, s.name)).length)} and releases their names. ${retention}` }),
  ];
}

export function nodeActions(n) {
  const common = { target: n.name, args: [n.name] };
  const [up, agent] = [n.status === "up", n.role === "agent"];
  return [
    up && n.role === "follower" && action({ op: "transfer-leadership", label: "Transfer leadership", target: `to ${n.name}`,
      input: fixed({ query: { to: n.name } }), text: "Children are not affected.", done: (result) => `${result.leader} is the leader` }),
    up && agent && action({ op: "add-server", label: "Promote", target: `${n.name} to a server`, done: describeJoin,
      input: fixed({ body: JSON.stringify({ name: n.name }) }),
      text: "The node replicates the log and then becomes a voter. Keep an odd number of servers: an even number adds no fault tolerance." }),
    !agent && demoteAction(n),
    n.drained && action({ ...common, op: "undrain-node", label: "Undrain", done: `${n.name} accepts children again`,
      text: "The node accepts children again. Use Rebalance to move children back." }),
    up && action({ ...common, op: "drain-node", label: "Drain", done: `The drain of ${n.name} has begun`,
      text: "Children that can run elsewhere move in batches. The others keep running, and this page then lists them. "
        + `${n.name} accepts no children until it is undrained, even after a restart.` }),
    n.status === "down" && (n.child_count > 0 || n.orphans?.length > 0) && action({ ...common, op: "release-node", label: "Release",
      danger: true, done: `${n.name} released`,
      text: "Disconnected children will restart on other nodes. Confirm only if the host is powered off or its commands are dead; otherwise two copies will run." }),
    agent && ["down", "left"].includes(n.status) && action({ ...common, op: "remove-node", label: "Remove", danger: true, done: `${n.name} removed`,
      text: "The node's record is deleted and its name can be reused. If it returns, it stops its children and joins as a new node." }),
  ];
}

const describeJoin = (s) => (s.role === "joining" ? `${s.name} is joining: ${s.why ?? "replicating the log"}` : `${s.name} is a server`);

export const demoteAction = (s) => action({
  op: "remove-server", args: [s.name], label: "Demote", target: `${s.name} to an agent`, danger: true, done: `${s.name} is an agent`,
  text: "The node stops voting and keeps its children. This is rejected if the remaining servers would not have quorum.",
});

export const replaceAction = (s) => action({
  op: "replace-server", args: [s.name], label: "Replace", target: `server ${s.name}`, danger: true, done: describeJoin,
  text: "For a server that lost its data. Start it under the same name with an empty data_dir first. Its previous data can never be used again.",
});

export const upgradeAction = () => action({
  op: "upgrade-cluster", label: "Finalize upgrade", target: `to version ${store.cluster.latest_version}`, danger: true,
  text: "This enables the new version's features. Nodes can no longer be downgraded.", done: (result) => `The cluster is at version ${result.version}`,
});

export const rebalanceAction = () => action({
  op: "rebalance", label: "Rebalance", target: "the cluster", input: rebalancePreview,
  text: "Each child that moves is stopped, then started on its new node. Moves do not count toward the restart intensity.",
  done: (result) => `${count(result.moves.length, "move")} started`,
});

function rebalancePreview(overrides) {
  const plan = new Plan("rebalance", [], overrides, dryRun);
  return {
    plan,
    ready: () => plan.result?.moves.length > 0,
    fields: () => plan.render(({ moves }) => moveList(moves)),
    options: () => ({ query: { max: plan.result.moves.length } }),
  };
}

const moveList = (moves) => (moves.length === 0 ? h("p", {}, "The cluster is already balanced.") : [
  h("p", {}, `${childCount(moves.length)} would move:`),
  h("ul", { class: "move-list" }, moves.map((m) => h("li", {}, `${m.supervisor}/${m.child} `, muted(`${m.from_node} → ${m.to_node}`)))),
]);
