// The progress or the outcome of a rollout, and the rollback.

import { action } from "./actions.js";
import { call, can } from "./api.js";
import { badge, childLink, muted, nodeLink, withCode } from "./components.js";
import { withWarnings } from "./dialog.js";
import { isApplicable, planDetails, precondition } from "./diff.js";
import { h } from "./dom.js";
import { age, childCount, clock, describeExit, humanize, number, sanitize, since } from "./format.js";
import { hasFailed, isStale, problemsOf, showsCrash, workersIn } from "./health.js";
import { dryRun, Plan } from "./plan.js";
import { resource } from "./poll.js";
import { eventsOf, isTopLevel, store } from "./store.js";

const levels = { running: "busy", succeeded: "ok", failed: "error", cancelled: "warn" };
const maxOutputAge = 86_400; // s, as the server allows

/** Returns the button that applies a revision. Without one, it applies the one that the server names. */
export function rollbackAction(name, revision) {
  const [op, args] = ["rollback-supervisor", [name]];
  const previous = store.supervisors.get(name)?.apply_failed ? "the last version that worked" : "the previous version";
  let chosen = revision;
  const body = () => JSON.stringify({ revision: chosen });
  const input = (overrides) => {
    const plan = new Plan(op, args, overrides, async () => {
      chosen = revision ?? (await call("get-supervisor", args)).rollback_revision;
      return dryRun(body());
    });
    return {
      plan,
      ready: () => isApplicable(plan.result),
      fields: () => plan.render((result) => (result.changes.length > 0 ? planDetails(result) : h("p", {}, `${name} already matches revision ${chosen}.`))),
      options: () => ({ body: body(), headers: precondition(plan.result) }),
    };
  };
  return action({
    op, args, input, label: "Roll back", target: `${name} to ${revision ? `revision ${revision}` : previous}`,
    done: ({ warnings }) => withWarnings(`${name} rolled back to revision ${chosen}`, warnings),
    text: "The revision is applied like any other manifest.",
  });
}

/** Returns a function that renders the current or last rollout of the supervisor that nameOf returns, if it has one. */
export function rolloutPanel(nameOf, signal, { rollback = true } = {}) {
  const current = () => store.supervisors.get(nameOf());
  const outputs = new Map(); // by rollout; a later failure of the child would replace its output
  resource(1000, signal, async () => {
    const s = current();
    const failure = s && failureOf(s);
    if (failure && can("read-failed-output") && !outputs.has(s.rollout.id)) outputs.set(s.rollout.id, await outputOf(failure, s.rollout));
  });
  return () => {
    const s = current();
    if (!s || isStale()) return "";
    const { name, rollout: r = {}, mixed_versions: mixed } = s;
    const wayBack = rollback && isTopLevel(s) && helpsToRollBack(s) && rollbackAction(name);
    if (s.status === "stopped") {
      return wayBack && panel(h("div", { class: "head" }, h("p", {}, "If the last release has caused this, return to the previous one."), wayBack));
    }
    if (!s.rollout && !s.apply_failed) return "";
    const running = r.status === "running";
    return panel(
      h("div", { class: "head" },
        h("p", {}, badge(outcomeOf(s)), muted(" ", running ? since(r.started_at) : !hidesFailure(s) && r.ended_at && `at ${clock(r.ended_at)}`)),
        running ? cancelAction(name, r.id) : wayBack),
      !hidesFailure(s) && progress(r),
      r.failed_child && cause(s, outputs.get(r.id)),
      mixed && !running && h("p", { class: "warning" }, "Mixed versions: an apply has changed only some children. Apply a manifest or roll back."),
      s.apply_failed && !mixed && !running && h("p", {}, "The earlier version still runs, so there is nothing to roll back."));
  };
}

const panel = (...content) => h("section", { key: "rollout", class: "rollout", "aria-label": "Rollout" }, content);

/** Reports whether the current version of a supervisor's children fails. A lost host does not count. */
function isFailing({ name }) {
  const isOwnFault = (p) => p.cause === undefined && ["route_failing", "port_failing"].includes(p.kind);
  return workersIn(name).some((c) => showsCrash(c) || c.unready) || problemsOf(name).some(isOwnFault);
}

/** Reports whether a rollback would change something, and may repair the app. */
function helpsToRollBack(s) {
  if (s.status === "stopped") return hasFailed(s) && s.rollback_revision > 0;
  return s.apply_failed ? s.mixed_versions === true : s.rollback_revision > 0 && isFailing(s);
}

/** Reports whether a scale or a restart has replaced the record of a failed apply. */
const hidesFailure = (s) => s.apply_failed && (s.rollout?.status ?? "succeeded") === "succeeded";

function outcomeOf(s) {
  if (hidesFailure(s)) return { level: "warn", label: s.mixed_versions ? "Rollout incomplete" : "Last deploy failed" };
  const { kind, status, done } = s.rollout;
  if (kind === "restart" && status === "succeeded" && done === 0) return { level: "warn", label: "Nothing was restarted" };
  const what = kind === "restart" ? "Rolling restart" : "Rollout";
  if (status === "succeeded" && isFailing(s)) return { level: "warn", label: `The app has had failures since its ${what.toLowerCase()} finished` };
  return { level: levels[status], label: `${what} ${status === "running" ? "in progress" : status}` };
}

/** The request names its rollout, so a dialog that stays open cannot cancel a later one. */
const cancelAction = (name, rollout) => action({
  op: "cancel-rollout", args: [name], input: () => ({ options: () => ({ query: { rollout } }) }),
  label: "Cancel rollout", target: `of ${name}`, danger: true,
  done: `Rollout of ${name} cancelled`, dismiss: "Keep running",
  text: "Children being replaced revert to their previous spec. Those already updated keep the new one until you roll back.",
});

const progress = (r) => [
  r.status !== "succeeded" && h("progress", { max: Math.max(1, r.total), value: r.done, "aria-label": "Rollout progress" }),
  h("p", { class: "muted" }, `${number(r.done)} of ${childCount(r.total)} ${r.kind === "restart" ? "restarted" : "updated"}.`,
    r.skipped > 0 && ` ${number(r.skipped)} skipped.`,
    r.current?.length > 0 && ` Replacing ${r.current.join(", ")}.`,
    r.waiting && withCode(` Waiting: ${r.waiting}.`)),
];

/** Returns the child that has failed a rollout as {supervisor, id, exit}. exit is its event, if that is loaded. */
function failureOf({ name, rollout: r }) {
  if (!r?.failed_child || r.code === "conflict") return undefined;
  const path = `${name}/${r.failed_child}`;
  const during = (e) => Date.parse(e.time) >= Date.parse(r.started_at) && !(Date.parse(e.time) > Date.parse(r.ended_at));
  const exit = eventsOf(path).find((e) => e.type === "child_stopped" && ["error", "normal"].includes(e.reason) && during(e));
  return { ...keyAt(path), exit };
}

const keyAt = (path) => ({ supervisor: path.slice(0, path.lastIndexOf("/")), id: path.slice(path.lastIndexOf("/") + 1) });

async function outputOf({ supervisor, id, exit }, rollout) {
  const query = { node: exit?.node, max_age: Math.min(maxOutputAge, Math.ceil(Math.max(0, age(rollout.started_at)) / 1000) + 3) };
  return (await call("read-failed-output", [supervisor, id], { query }).catch(() => ({}))).output; // an actor has none
}

function cause(s, output) {
  const { supervisor, id } = keyAt(`${s.name}/${s.rollout.failed_child}`);
  const failure = failureOf(s);
  if (!failure) return h("p", {}, childLink(supervisor, id), " was left running because no other replica would serve.");
  const { exit } = failure;
  return h("div", { class: "exit" },
    h("p", {}, childLink(supervisor, id), exit?.node && [" on ", nodeLink(exit.node)], exit ? ` ${describeExit(exit)}` : ` failed: ${humanize(s.rollout.code)}`),
    output && h("pre", { tabindex: 0 }, sanitize(output)));
}
