// The list of named volumes.

import { get } from "./api.js";
import { empty, errorMessage, pageHeader, withCode } from "./components.js";
import { h } from "./dom.js";
import { bytes, clock, count } from "./format.js";
import { resource } from "./poll.js";
import { sorted, table } from "./table.js";

const maxRows = 200;

const nameOf = (v) => `${v.supervisor}/${v.name}`;

function stateOf(v) {
  if (v.problem) return `Blocked: ${v.problem}`;
  if (!v.copy) return "Unbound";
  return v.in_use ? "In use" : "Unused";
}

const isBound = (v, c) => c.id === v.copy && c.node === v.node;
const otherCopies = (v) => (v.copies ?? []).filter((c) => !isBound(v, c));
export const sizeOf = (v) => v.copies?.find((c) => isBound(v, c))?.size;

const columns = [
  { id: "volume", title: "Volume", value: nameOf, cell: nameOf },
  { id: "node", title: "Node", value: (v) => v.node ?? "", cell: (v) => v.node },
  { title: "Copy", cell: (v) => v.copy && h("code", {}, v.copy) },
  { id: "state", title: "State", value: stateOf, cell: (v) => withCode(stateOf(v)) },
  { title: "Used by", cell: (v) => v.users?.join(", ") },
  { id: "size", title: "Size", value: (v) => sizeOf(v) ?? -1, cell: (v) => (sizeOf(v) === undefined ? "" : bytes(sizeOf(v))) },
  { id: "used", title: "Last used", value: (v) => v.last_used ?? "", cell: (v) => v.last_used && clock(v.last_used) },
  { title: "Other copies", cell: (v) => otherCopies(v).map((c) => `${c.id} on ${c.node} (${c.state})`).join(", ") },
];

export function volumesView(_names, signal) {
  const latest = resource(5000, signal, () => get(["v1", "volumes"]));
  return {
    title: "Volumes",
    render() {
      const all = sorted(latest.value?.volumes ?? [], columns);
      return [
        pageHeader("", "Volumes"),
        errorMessage(latest.error),
        table("Volumes", columns, all.slice(0, maxRows), nameOf),
        latest.value && empty(all.length > maxRows && `Showing ${maxRows} of `, `${count(all.length, "volume")}. Export, import and move them with supnode volumes.`),
      ];
    },
  };
}
