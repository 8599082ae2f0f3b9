// Tables whose sort order is kept in the URL: sort=ID, or sort=-ID for descending.
// A column is {id, title, value(item), cell(item), numeric}; without value it is not sortable.

import { h } from "./dom.js";
import { param, setParam } from "./routes.js";

const collator = new Intl.Collator("en", { numeric: true });

export function sorted(items, columns, order = param("sort")) {
  const column = columns.find((c) => c.value && c.id === order.replace(/^-/, ""));
  if (!column) return items;
  const sign = order.startsWith("-") ? -1 : 1;
  const compare = column.numeric ? (a, b) => a - b : collator.compare;
  return items.map((item) => [column.value(item), item]).sort((a, b) => sign * compare(a[0], b[0])).map(([, item]) => item);
}

/** A header that cycles through both directions and the default order. */
export function columnHeader(tag, { id, title, value, numeric }) {
  const order = param("sort");
  const cycle = numeric ? [`-${id}`, id, ""] : [id, `-${id}`, ""];
  const direction = (order === id && "ascending") || (order === `-${id}` && "descending");
  return h(tag, { key: title, role: "columnheader", class: numeric && "number", "aria-sort": direction },
    value ? h("button", { type: "button", class: "sort", onclick: () => setParam("sort", cycle[cycle.slice(0, 2).indexOf(order) + 1]) }, title) : title);
}

/** A table for short lists. Long ones use virtual-list.js. */
export const table = (label, columns, items, keyOf) => h("table", { class: "grid", "aria-label": label },
  h("thead", {}, h("tr", {}, columns.map((c) => columnHeader("th", c)))),
  h("tbody", {}, sorted(items, columns).map((item) => h("tr", { key: keyOf(item) },
    columns.map((c) => h("td", { class: c.numeric && "number", "data-title": c.title }, (c.cell ?? c.value)(item)))))));
