// A supervisor's manifest revisions, with rollback.

import { get, stale } from "./api.js";
import { errorMessage, linkButton, muted, pageHeader, supervisorLink } from "./components.js";
import { h } from "./dom.js";
import { childCount, clock, humanize } from "./format.js";
import { resource } from "./poll.js";
import { rollbackAction, rolloutPanel } from "./rollout.js";
import { link } from "./routes.js";
import { table } from "./table.js";

// A spec stores its whole command in the field args, so only the values say what has changed.
const fieldsOf = ({ values, fields }) => (values?.map((v) => v.field) ?? fields)?.join(", ");

function describeRevision({ changes, more_changes: more, children }) {
  if (!changes?.length || changes[0].action === "create") return childCount(children);
  const groups = Map.groupBy(changes, (c) => `${c.action} ${fieldsOf(c)}`);
  const parts = [...groups.values()].map((group) => [group[0].action === "stop" ? "remove" : group[0].action,
    group.flatMap((c) => c.child ?? []).join(", "), fieldsOf(group[0]) && `(${fieldsOf(group[0])})`].filter(Boolean).join(" "));
  return `${parts.join("; ")}${more ? `; and ${more} more` : ""}`;
}

function describeAttempt({ code, child, detail, revision }) {
  if (!code) return `Returned to revision ${revision}`;
  return code === "rollout_cancelled" ? "Cancelled" : `Failed${child ? ` at ${child}` : ""}: ${detail ?? humanize(code)}`;
}

/** Returns the revisions and, between them, the applies that added none. The newest comes first. */
const rowsOf = ({ revisions, attempts = [] }) => [...revisions, ...attempts.map((a, i) => ({ ...a, attempt: i + 1 }))]
  .sort((a, b) => b.revision - a.revision || (b.attempt ?? 0) - (a.attempt ?? 0));

export function historyView([name], signal) {
  const history = resource(2000, signal, () => get(["v1", "supervisors", name, "history"], stale));
  const rollout = rolloutPanel(() => name, signal, { rollback: false });
  const columns = [
    { id: "revision", title: "Revision", value: (r) => r.revision,
      cell: (r) => [r.attempt ? muted("None") : r.revision, r === history.value.revisions.at(-1) && muted(" (latest)"), h("p", { class: "muted" }, clock(r.time), r.by && [" by ", h("span", { class: "name" }, r.by)])] },
    { title: "Changes", cell: (r) => (r.attempt ? describeAttempt(r) : describeRevision(r)) },
    { title: "Actions", numeric: true,
      cell: (r) => !r.attempt && h("div", { class: "actions" }, linkButton("View", link.editor(name, r.revision)), rollbackAction(name, r.revision)) },
  ];
  return {
    title: `History of ${name}`,
    render: () => [
      pageHeader(["Manifests of ", supervisorLink(name)], "History"),
      rollout(),
      errorMessage(history.error),
      history.value && table("Revisions", columns, rowsOf(history.value), (r) => `${r.revision} ${r.attempt ?? ""}`),
    ],
  };
}
