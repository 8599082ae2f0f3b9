// The list of uploaded bundles.

import { get } from "./api.js";
import { empty, errorMessage, pageHeader } from "./components.js";
import { h } from "./dom.js";
import { bytes, clock, count } from "./format.js";
import { resource } from "./poll.js";
import { sorted, table } from "./table.js";

const maxRows = 200;

const columns = [
  { id: "uploaded", title: "Uploaded", value: (b) => b.uploaded_at, cell: (b) => clock(b.uploaded_at) },
  { id: "digest", title: "Digest", value: (b) => b.digest, cell: (b) => h("code", { title: b.digest }, b.digest.slice(0, 19)) },
  { id: "size", title: "Size", numeric: true, value: (b) => b.size, cell: (b) => bytes(b.size) },
  { title: "Servers", cell: (b) => b.servers?.join(", ") ?? "none; upload it again" },
  { title: "Used by", cell: (b) => b.users?.join(", ") },
];

export function bundlesView(_names, signal) {
  const latest = resource(5000, signal, () => get(["v1", "bundles"]));
  return {
    title: "Bundles",
    render() {
      const all = sorted(latest.value?.bundles ?? [], columns);
      return [
        pageHeader("", "Bundles"),
        errorMessage(latest.error),
        table("Bundles", columns, all.slice(0, maxRows), (b) => b.digest),
        latest.value && empty(all.length > maxRows && `Showing ${maxRows} of `, `${count(all.length, "bundle")}. Upload files with supnode apply or supnode bundles put.`),
      ];
    },
  };
}
