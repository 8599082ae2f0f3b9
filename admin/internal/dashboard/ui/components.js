// Small elements shared by the views.

import { h } from "./dom.js";
import { age, count, duration, inWords, parseDuration } from "./format.js";
import { isStale } from "./health.js";
import { link, param, setParam } from "./routes.js";
import { childrenOf } from "./store.js";

// Each level has its own shape, so that color is never the only signal.
const shapes = {
  ok: h("circle", { cx: 8, cy: 8, r: 5 }),
  busy: [h("circle", { cx: 8, cy: 8, r: 4.4, class: "open" }), h("path", { d: "M8 3.6a4.4 4.4 0 0 1 0 8.8z" })],
  error: h("path", { d: "M8 2.2 14.2 13H1.8z" }),
  warn: h("path", { d: "M8 2.5 13.5 8 8 13.5 2.5 8z" }),
  idle: h("rect", { x: 4, y: 4, width: 8, height: 8, rx: 1 }),
};

export const icon = (level) => h("svg", { viewBox: "0 0 16 16", class: `icon ${level}`, "aria-hidden": "true" }, shapes[level]);
export const badge = ({ level, label }) => h("span", { class: `state ${level}` }, icon(level), label);

const [longName, idEnd, pathEnd, maxEnd] = [12, 4, 8, 12];

/** Splits a name, so that a row can shorten its middle. Its end tells the replicas of a set apart. */
export function shortenable(name) {
  if (name.length <= longName) return name;
  const end = Math.min(maxEnd, Math.max(name.includes("/") ? pathEnd : idEnd, name.match(/(\.\d+|@[^@/]+)$/)?.[0].length ?? 0));
  return [h("span", { class: "start", style: { "--end": String(end) } }, name.slice(0, -end)), name.slice(-end)];
}

export const childLink = (supervisor, id) => h("a", { href: link.child(supervisor, id), class: "name" }, shortenable(`${supervisor}/${id}`));
export const nodeLink = (name) => name && h("a", { href: link.node(name), class: "name" }, name);
export const supervisorLink = (name) => h("a", { href: link.supervisor(name), class: "name" }, name);

// Buttons are keyed by label so that a re-render never turns the one being pressed into another.
export const button = (label, onclick, props) => h("button", { key: label, type: "button", onclick, ...props }, label);
export const linkButton = (label, href) => h("a", { key: label, class: "button", href }, label);
export const muted = (...text) => h("span", { class: "muted" }, text);
export const abbreviated = (name) => h("code", { title: name }, name.replace(/(sha256:\w{12})\w+/, "$1"));

/** Shows a message of the server. Its commands, which are between backticks, become code. */
export const withCode = (text = "") => text.split(/`([^`\n]+)`/).map((part, i) => (i % 2 === 1 ? h("code", {}, part) : inWords(part)));

export const empty = (...text) => h("p", { class: "empty" }, text);

/** Says that there is nothing to list, unless the node cannot know that. */
export const nothing = (...text) => empty(isStale() ? "The current state is unknown." : text);

export const checkbox = (label, checked, onchange) => h("label", { class: "option" },
  h("input", { type: "checkbox", checked, onchange: (e) => onchange(e.target.checked) }), label);

/** options is a list of [value, text]. */
export const select = (label, options, value, onchange) => h("select",
  { key: label, "aria-label": label, onchange: (e) => onchange(options[e.target.selectedIndex][0]) },
  options.map(([v, text]) => h("option", { key: v, selected: v === value }, text)));

/** A search field bound to the URL parameter q. */
export const searchField = (label) => h("input", {
  type: "search", "aria-label": label, placeholder: label, value: param("q"), oninput: (e) => setParam("q", e.target.value),
});

export const pageHeader = (kind, title, ...actions) => h("header", { class: "title" },
  h("div", {}, kind && h("p", { class: "kind" }, kind), h("h1", { tabindex: -1 }, title)), h("div", { class: "actions" }, actions));

export const section = (title, tools, ...content) => h("section", { key: title, "aria-label": title },
  h("div", { class: "head" }, h("h2", {}, title), tools), content);

export const backToOverview = h("p", {}, h("a", { href: link.overview() }, "Back to the overview"));
export const notFound = (what) => [pageHeader("", isStale() ? `${what}: status unknown` : `${what} not found`), backToOverview];

export function errorMessage(error) {
  if (!error) return "";
  const fields = error.problem?.errors ?? [];
  return h("div", { key: "error", class: "failed", role: "alert" }, fields.length === 0 ? h("p", {}, withCode(error.message))
    : h("ul", {}, fields.map((e) => h("li", {}, e.location !== "source" && `${e.location}: `, withCode(e.message)))));
}

/** A list of [name, value] pairs. Empty values are omitted. */
export const facts = (...pairs) => h("dl", { class: "facts" }, pairs.filter(([, value]) => value && value.length !== 0)
  .map(([name, value]) => h("div", { key: name }, h("dt", {}, name), h("dd", {}, value))));

export const strategies = {
  one_for_one: { restarts: [1], text: "Only the failed child is restarted." },
  one_for_all: { restarts: [0, 1, 2], text: "When one child fails, all are restarted." },
  rest_for_one: { restarts: [1, 2], text: "The failed child and those after it are restarted." },
  simple_one_for_one: { restarts: [1], text: "Children share a template and restart independently." },
};

/** Shows which of three children restart when the middle one fails. */
export function strategyIcon(name) {
  const { restarts, text } = strategies[name];
  return h("svg", { viewBox: "0 0 34 12", class: "strategy", role: "img", "aria-label": name }, h("title", {}, `${name}: ${text}`),
    [0, 1, 2].map((i) => h("circle", { cx: 6 + 11 * i, cy: 6, r: 3.6, class: restarts.includes(i) ? "reached" : "" })));
}

const maxPips = 10;

/** Shows one bar per restart in the window, emptying as the restart ages out. */
export function intensityMeter(s) {
  const { max_restarts: max, within, exceeded } = s.restart_intensity;
  const period = parseDuration(within);
  // With "exceeded: wait" every child has its own window; show the fullest.
  const remaining = [s, ...(exceeded === "wait" ? childrenOf(s.name) : [])]
    .map((owner) => (owner.restarts_at ?? []).map((t) => Math.min(1, 1 - age(t) / period)).filter((part) => part > 0))
    .reduce((a, b) => (b.length > a.length ? b : a));
  const used = remaining.length;
  const label = `Restart intensity: ${used} of ${count(max, "restart")} in ${duration(period)}`;
  return h("span", { class: `intensity ${used > 0 && used >= max ? "full" : ""}`, role: "img", "aria-label": label, title: label },
    max <= maxPips
      ? Array.from({ length: max }, (_, i) => h("i", { class: "pip", style: { "--left": (remaining[i] ?? 0).toFixed(3) } }))
      : h("i", { class: "bar", style: { "--left": String(Math.min(1, used / max)) } }),
    h("span", {}, `${used}/${max}`));
}
