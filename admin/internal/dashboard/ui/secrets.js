// The names and users of secrets. No request returns their values.

import { getAll } from "./api.js";
import { badge, empty, errorMessage, muted, pageHeader, searchField } from "./components.js";
import { h } from "./dom.js";
import { clock, count } from "./format.js";
import { kindLevel } from "./health.js";
import { resource } from "./poll.js";
import { param } from "./routes.js";
import { sorted, table } from "./table.js";

const maxRows = 200;

function encryption({ key, previous_key: previous, key_missing: missing }) {
  if (missing) return badge({ level: kindLevel("secrets_key"), label: `Key ${key} is missing` });
  if (key && previous && previous !== key) return h("code", {}, `${key}, previous ${previous}`);
  return key ? h("code", {}, key) : muted("Not encrypted");
}

const columns = [
  { id: "name", title: "Name", value: (s) => s.name, cell: (s) => s.name },
  { id: "version", title: "Version", numeric: true, value: (s) => s.version, cell: (s) => String(s.version) },
  { id: "updated", title: "Updated", value: (s) => s.updated_at, cell: (s) => clock(s.updated_at) },
  { title: "Key", cell: encryption },
  { title: "Used by", cell: (s) => s.users?.join(", ") ?? muted("Unused") },
];

export function secretsView(_names, signal) {
  const latest = resource(5000, signal, () => getAll(["secrets"]));
  return {
    title: "Secrets",
    render() {
      const all = sorted((latest.value ?? []).filter((s) => s.name.toLowerCase().includes(param("q").toLowerCase())), columns);
      return [
        pageHeader("", "Secrets"),
        h("div", { class: "filters" }, searchField("Filter by name")),
        errorMessage(latest.error),
        table("Secrets", columns, all.slice(0, maxRows), (s) => s.name),
        latest.value && empty(all.length > maxRows && `Showing ${maxRows} of `, `${count(all.length, "secret")}. Store one with supnode secrets put.`),
      ];
    },
  };
}
