// Shows the result of a dry run.

import { icon, muted, withCode } from "./components.js";
import { h } from "./dom.js";
import { clock, sanitize } from "./format.js";

const actions = {
  create: ["ok", () => "Create the supervisor"],
  start: ["ok", (child) => `Start ${child}`],
  restart: ["warn", (child) => `Restart ${child}`],
  stop: ["error", (child) => `Remove ${child}`],
  set: ["busy", (child) => `Update ${child ?? "the supervisor"} without a restart`],
  reorder: ["busy", () => "Change the start order without a restart"],
};

function valuesOf({ values, fields, from, to }) {
  return values ?? (from !== undefined || to !== undefined ? [{ field: fields.join(", "), from, to }] : []);
}

const valueLine = (tag, sign, field, value) => value !== undefined && value !== null
  && h(tag, {}, sanitize(`${sign} ${field}: ${JSON.stringify(value)}`));

/** Lists changes. Children with an identical change, such as replicas, share an entry. */
function changeList(changes) {
  const groups = Map.groupBy(changes, (c) => JSON.stringify({ ...c, child: Boolean(c.child) }));
  return h("ul", { class: "changes" }, [...groups.values()].map((group) => {
    const [change] = group;
    const [level, describe] = actions[change.action] ?? ["busy", (child) => `${change.action} ${child ?? ""}`];
    const values = valuesOf(change);
    return h("li", {}, icon(level), h("div", {}, describe(change.child && group.map((c) => c.child).join(", ")),
      values.length === 0 && change.fields && muted(` (${change.fields.join(", ")})`),
      values.map(({ field, from, to }) => [valueLine("del", "-", field, from), valueLine("ins", "+", field, to)])));
  }));
}

export const planDetails = (plan) => [
  changeList(plan.changes),
  plan.schedules?.map(({ child, next }) => h("p", { class: "empty" }, `Next runs of ${child}: ${next?.map(clock).join("; ") || "none"}`)),
  plan.warnings?.map((warning) => h("p", { class: "warning" }, "Warning: ", withCode(sanitize(warning)))),
  plan.refused && h("p", { class: "failed", role: "alert" }, "This change would be rejected: ", withCode(sanitize(plan.refused))),
];

export const isApplicable = (plan) => plan?.changes.length > 0 && !plan.refused;

/** Returns the headers that make a write fail if the supervisor changed after the dry run. */
export const precondition = (plan) => (plan.etag ? { "If-Match": `"${plan.etag}"` } : {});
