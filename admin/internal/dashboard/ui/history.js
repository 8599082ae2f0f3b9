// A supervisor's manifest revisions, with rollback.

import { action, dryRunInput } from "./actions.js";
import { get, stale } from "./api.js";
import { errorMessage, linkButton, muted, pageHeader, supervisorLink } from "./components.js";
import { isApplicable, planDetails, precondition } from "./diff.js";
import { h } from "./dom.js";
import { childCount, clock } from "./format.js";
import { resource } from "./poll.js";
import { rolloutPanel } from "./rollout.js";
import { link } from "./routes.js";
import { store } from "./store.js";
import { table } from "./table.js";

function rollbackAction(name, revision) {
  const [op, args, body] = ["rollback-supervisor", [name], JSON.stringify({ revision })];
  return action({
    op, args, label: "Roll back", target: `${name} to revision ${revision}`, done: `${name} rolled back to revision ${revision}`,
    text: "The revision is applied like any other manifest, and recorded as a new revision.",
    input: () => dryRunInput(op, args, body, {
      ready: isApplicable,
      fields: (plan) => (plan.changes.length > 0 ? planDetails(plan) : h("p", {}, "The supervisor already matches this revision.")),
      options: (plan) => ({ body, headers: precondition(plan) }),
    }),
  });
}

function describeRevision({ changes, more_changes: more, children }) {
  if (!changes?.length || changes[0].action === "create") return childCount(children);
  const groups = Map.groupBy(changes, (c) => `${c.action} ${c.fields}`);
  const parts = [...groups.values()].map((group) => [group[0].action === "stop" ? "remove" : group[0].action,
    group.flatMap((c) => c.child ?? []).join(", "), group[0].fields && `(${group[0].fields.join(", ")})`].filter(Boolean).join(" "));
  return `${parts.join("; ")}${more ? `; and ${more} more` : ""}`;
}

export function historyView([name], signal) {
  const history = resource(2000, signal, () => get(["v1", "supervisors", name, "history"], stale));
  const columns = [
    { id: "revision", title: "Revision", value: (r) => r.revision,
      cell: (r) => [r.revision, r === history.value.revisions.at(-1) && muted(" (latest)"), h("p", { class: "muted" }, clock(r.time), r.by && [" by ", h("span", { class: "name" }, r.by)])] },
    { title: "Changes", cell: describeRevision },
    { title: "Actions", numeric: true,
      cell: (r) => h("div", { class: "actions" }, linkButton("View", link.editor(name, r.revision)), rollbackAction(name, r.revision)) },
  ];
  return {
    title: `History of ${name}`,
    render: () => [
      pageHeader(["Manifests of ", supervisorLink(name)], "History"),
      store.supervisors.has(name) && rolloutPanel(store.supervisors.get(name)),
      errorMessage(history.error),
      history.value && table("Revisions", columns, history.value.revisions.toReversed(), (r) => r.revision),
    ],
  };
}
