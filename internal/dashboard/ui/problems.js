// The list of problems, on the overview and on the page of a supervisor.

import { icon, withCode } from "./components.js";
import { h } from "./dom.js";
import { sanitize, since } from "./format.js";

export const problemList = (list) => list.length > 0 && h("ul", { class: "problems", "aria-label": "Problems" }, list.map(problemRow));

const problemRow = (p) => h("li", { key: p.key, class: `problem ${p.level}` }, icon(p.level),
  h("div", {},
    h("a", { href: p.href, class: "what" }, p.title),
    h("p", { class: "why" }, withCode(sanitize(p.detail))),
    p.crash && h("p", { class: "why" }, p.crash)),
  h("p", { class: "since" }, since(p.since)));
