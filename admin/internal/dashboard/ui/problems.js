// The list of problems, on the overview and on the page of a supervisor.

import { icon, withCode } from "./components.js";
import { h } from "./dom.js";
import { count, sanitize, since } from "./format.js";

/** Lists problems. One whose cause is in the list appears within the card of that cause. */
export function problemList(list) {
  const keys = new Set(list.map((p) => p.key));
  const byCause = Map.groupBy(list, (p) => (keys.has(p.cause) ? p.cause : undefined));
  return list.length > 0 && h("ul", { class: "problems", "aria-label": "Problems" }, byCause.get(undefined).map((p) => problemCard(p, byCause.get(p.key))));
}

function problemCard(p, effects = []) {
  const level = effects.some((e) => e.level === "error") ? "error" : p.level;
  return h("li", { key: p.key, class: `problem ${level}` }, icon(level),
    h("div", {}, description(p), effects.length > 0 && [
      h("p", { class: "causes" }, `This causes ${count(effects.length, "problem")}:`),
      h("ul", { class: "effects" }, effects.map((e) => h("li", { key: e.key, class: `effect ${e.level}` }, icon(e.level), h("div", {}, description(e))))),
    ]),
    h("p", { class: "since" }, since(p.since)));
}

const description = (p) => [
  h("a", { href: p.href, class: "what" }, p.title),
  h("p", { class: "why" }, withCode(sanitize(p.detail))),
  p.crash && h("p", { class: "why" }, p.crash),
];
