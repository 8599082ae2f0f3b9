// Small things that several views show.

import { windowOf } from "./health.js";
import { h } from "./dom.js";
import { link } from "./routes.js";
import { count, span, statusOf, strategies } from "./format.js";

// A shape for each mood, so that colour is never all that tells it.
const shapes = {
  well: h("circle", { cx: 8, cy: 8, r: 5 }),
  moves: [h("circle", { cx: 8, cy: 8, r: 4.4, class: "open" }), h("path", { d: "M8 3.6a4.4 4.4 0 0 1 0 8.8z" })],
  bad: h("path", { d: "M8 2.2 14.2 13H1.8z" }),
  odd: h("path", { d: "M8 2.5 13.5 8 8 13.5 2.5 8z" }),
  rests: h("rect", { x: 4, y: 4, width: 8, height: 8, rx: 1 }),
};

export const glyph = (mood) => h("svg", { viewBox: "0 0 16 16", class: `glyph ${mood}`, "aria-hidden": "true" }, shapes[mood]);

export function state(c) {
  const s = statusOf(c);
  return h("span", { class: `state ${s.mood}` }, glyph(s.mood), s.says);
}

export const toChild = (supervisor, id) => h("a", { href: link.child(supervisor, id), class: "name" }, `${supervisor}/${id}`);
export const toNode = (name) => (name ? h("a", { href: link.node(name), class: "name" }, name) : "");
export const toSupervisor = (name) => h("a", { href: link.supervisor(name), class: "name" }, name);

const reaches = { one_for_one: [1], one_for_all: [0, 1, 2], rest_for_one: [1, 2], simple_one_for_one: [1] };

/** strategy is a picture of which children are started again when the middle one fails. */
export function strategy(name) {
  return h("svg", { viewBox: "0 0 34 12", class: "strategy", role: "img", "aria-label": `${name}: ${strategies[name]}` },
    h("title", {}, `${name}: ${strategies[name]}`),
    [0, 1, 2].map((i) => h("circle", { cx: 6 + 11 * i, cy: 6, r: 3.6, class: reaches[name]?.includes(i) ? "reached" : "" })));
}

const pips = 10; // a larger window is told in numbers

/** intensity shows how full the restart window is: a pip for each restart that it allows, each emptying as its time runs out. */
export function intensity(s) {
  const { max, within, left } = windowOf(s);
  const says = `${left.length} of ${count(max, "restart")} in ${span(within)}`;
  return h("span", { class: `intensity ${left.length > 0 && left.length >= max ? "full" : ""}`, role: "img", "aria-label": says, title: `Restart window: ${says}` },
    max <= pips
      ? Array.from({ length: max }, (_, i) => h("i", { class: left[i] ? "pip on" : "pip", style: { "--left": left[i] ? left[i].toFixed(3) : "0" } }))
      : h("i", { class: "bar", style: { "--left": String(Math.min(1, left.length / max)) } }),
    h("span", {}, `${left.length}/${max}`));
}

/** facts is a list of what is known of something; what is empty is left out. */
export function facts(...pairs) {
  return h("dl", { class: "facts" }, pairs.filter(([, value]) => value !== undefined && value !== null && value !== false && value !== "" && value.length !== 0)
    .map(([name, value]) => h("div", { key: name }, h("dt", {}, name), h("dd", {}, value))));
}

export const button = (says, onclick, more = {}) => h("button", { type: "button", onclick, ...more }, says);

/** empty is said where there is nothing, and what one could do. */
export const empty = (...says) => h("p", { class: "empty" }, says);
