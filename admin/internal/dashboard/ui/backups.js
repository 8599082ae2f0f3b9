// The last backup of each volume and of the cluster's state, with buttons to back up and restore.

import { action } from "./actions.js";
import { call, get } from "./api.js";
import { badge, empty, errorMessage, muted, pageHeader, select, withCode } from "./components.js";
import { h } from "./dom.js";
import { bytes, clock, sanitize } from "./format.js";
import { kindLevel } from "./health.js";
import { Plan } from "./plan.js";
import { resource } from "./poll.js";
import { notify, store } from "./store.js";
import { sorted, table } from "./table.js";

const maxRows = 200;

export function backupState(b, { repository }) {
  if (b.method === "off") return muted("Off");
  if (b.final) return muted("Final");
  if (b.overdue) return badge({ level: kindLevel("backup_overdue"), label: "Overdue" });
  if (b.failure) return badge({ level: kindLevel("backup_failed"), label: "Failed" });
  if (b.last) return badge({ level: "ok", label: "OK" });
  // The status describes a volume's current copy. The repository may have backups from before a restore, a move or an import.
  const label = b.replaced?.length > 0 ? "Restored; new backup due" : repository && b.name.includes("/") ? "Due for this copy" : "None yet";
  return badge({ level: kindLevel("backup_missing"), label });
}

const runAction = (b) => action({
  op: "run-backup", app: b.name, label: b.name === "prune" ? "Prune" : "Back up", target: b.name === "prune" ? "old backups" : b.name, done: `${b.name} is done`,
  text: b.method === "pause" ? "The children that have the volume are paused while it is copied." : "No child is interrupted.",
  input: () => ({ options: () => ({ query: { name: b.name } }) }),
});

/** A form that chooses a backup and a node, and shows the plan for them. */
function restoreInput(volume, overrides) {
  const request = { volume, at: "", node: "" };
  const plan = new Plan("restore-volumes", [], overrides, () => ({ body: JSON.stringify({ ...request, dry_run: true }) }));
  let backups = [];
  const replan = (change) => {
    Object.assign(request, change);
    plan.update();
  };
  call("list-backup-history", [], { query: { name: volume } }).then((list) => (backups = list.backups.slice(0, maxRows)), () => {}).then(notify);
  const describe = ({ volumes, children, warnings }) => h("ul", {},
    volumes.map((v) => h("li", {}, `${v.backup.name}: backup of ${clock(v.backup.time)}, restored on ${v.node}`)),
    children && h("li", {}, `${children.join(", ")} will be stopped and started again`),
    warnings?.map((warning) => h("li", {}, withCode(warning))));
  const choice = (label, ...rest) => h("label", { key: label, class: "option" }, label, select(label, ...rest));
  return {
    plan,
    fields: () => [
      choice("Backup", [["", "Newest backup"], ...backups.map((b) => [b.id, `${clock(b.time)}, ${bytes(b.size)} (${b.id})`])], request.at, (at) => replan({ at })),
      choice("Node", [["", "The volume's node"], ...[...store.nodes.keys()].map((name) => [name, name])], request.node, (node) => replan({ node })),
      plan.render(describe),
    ],
    ready: () => plan.result !== undefined,
    options: () => ({ body: JSON.stringify({ ...request, plan: plan.result.id }) }),
  };
}

const restoreAction = (b) => action({
  op: "restore-volumes", app: b.name, label: "Restore", target: b.name, danger: true, done: `${b.name} was restored`, input: (overrides) => restoreInput(b.name, overrides),
  text: "The restored data lacks all later writes. The former copy stays on its disk.",
});

function taskLine(t) {
  const target = `the ${t.action} of ${t.name ?? "all volumes"}`;
  const state = t.cancelled ? "Cancelled" : t.waiting ? "Waiting" : "Running";
  return h("p", {}, `${state}: ${target}, since ${clock(t.since)} `, !t.cancelled && action({
    op: "cancel-backups", app: t.name, label: "Cancel", dismiss: "Keep it", target, done: `Cancelled ${target}`,
    text: t.action === "restore" ? "No volume is replaced, and the children that it has stopped start again." : "A backup that is due is tried again later.",
    input: () => ({ options: () => ({ query: { id: t.id } }) }),
  }));
}

const columns = (status) => [
  { id: "name", title: "Name", value: (b) => b.name, cell: (b) => b.name },
  { title: "State", cell: (b) => backupState(b, status) },
  { title: "Method", cell: (b) => b.method },
  { id: "last", title: "Last success", value: (b) => b.last ?? "", cell: (b) => b.last && clock(b.last) },
  { id: "size", title: "Size", numeric: true, value: (b) => b.size ?? 0, cell: (b) => b.size && bytes(b.size) },
  { title: "Last error", cell: (b) => b.failure && b.method !== "off" && [withCode(sanitize(b.failure)), b.output && `: ${sanitize(b.output)}`] },
  { title: "Actions", cell: (b) => [!status.problem && b.method !== "off" && runAction(b), status.repository && b.name.includes("/") && restoreAction(b)] },
];

export function backupsView(_names, signal) {
  const latest = resource(5000, signal, () => get(["v1", "backups"]));
  return {
    title: "Backups",
    render() {
      const status = latest.value ?? { backups: [] };
      const all = sorted(status.backups, columns(status));
      return [
        pageHeader("", "Backups"),
        errorMessage(latest.error),
        status.problem && h("p", { class: "failed" }, withCode(status.problem)),
        ...(status.tasks ?? []).map(taskLine),
        status.restore && h("p", {}, `A restore is ${status.restore.step}: ${bytes(status.restore.bytes)} of ${bytes(status.restore.total)} downloaded`),
        table("Backups", columns(status), all.slice(0, maxRows), (b) => b.name),
        empty(all.length > maxRows && `Showing ${maxRows} of ${all.length}. `, status.repository && `Repository: ${status.repository}`),
      ];
    },
  };
}
