// The page itself: what stands around every view, which view is shown, and when it is drawn anew.

import { token } from "./api.js";
import { apply } from "./editor.js";
import { child } from "./child.js";
import { cluster, watch } from "./store.js";
import { draw, h } from "./dom.js";
import { find } from "./search.js";
import { events } from "./events.js";
import { silentFor, troubles, verdict } from "./health.js";
import { link, parse } from "./routes.js";
import { all, node, supervisor } from "./children.js";
import { login } from "./login.js";
import { overview } from "./overview.js";
import { button, glyph } from "./components.js";
import { servers } from "./servers.js";
import { begin, look } from "./sync.js";
import { clock, now, span } from "./format.js";

const views = { overview, children: all, supervisor, child, node, events, servers, apply };
const tabs = [["Overview", link.overview(), ["overview", "node"]], ["Children", link.children(), ["children", "supervisor", "child", "apply"]],
  ["Events", link.events(), ["events"]], ["Servers", link.servers(), ["servers"]]];

const part = (id) => document.getElementById(id);
let at = { view: "" };
let view;

function nowhere() {
  return { title: () => "Not found", see: () => [h("h1", { tabindex: -1 }, "There is no such page"), h("p", {}, h("a", { href: link.overview() }, "To the overview"))] };
}

/** turn shows the view that the address names. */
function turn() {
  const refused = cluster.connection.state === "refused";
  view?.end?.();
  document.querySelector("dialog[open]")?.close(); // it was about what was to be seen
  at = parse(location.hash);
  view = refused ? login(begin) : (Object.hasOwn(views, at.view) ? views[at.view] : nowhere)(at.names);
  view.login = refused;
  draw(part("main"));
  see();
  scrollTo(0, 0);
}

function see() {
  if (view.login !== (cluster.connection.state === "refused")) return turn();
  const health = verdict(troubles());
  draw(part("top"), top(health));
  draw(part("note"), note());
  draw(part("main"), view.see());
  view.after?.(part("main"));
  document.title = `${view.title()} · supnode`;
  icon(health.mood);
  if (part("aloud").textContent !== health.says) part("aloud").textContent = health.says;
}

// The tab's icon, by mood. It is drawn here: when the node is gone nothing more can be loaded from it.
const icons = { well: ["2f9e6e", '<circle cx="16" cy="16" r="9"/>'], bad: ["e0483e", '<path d="M16 5 28 26H4z"/>'], odd: ["d08a1d", '<path d="M16 4 28 16 16 28 4 16z"/>'] };

function icon(mood) {
  const [colour, shape] = icons[mood] ?? icons.well;
  const url = `data:image/svg+xml,${encodeURIComponent(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32" fill="#${colour}">${shape}</svg>`)}`;
  if (part("icon").href !== url) Object.assign(part("icon"), { href: url }).dataset.mood = mood;
}

const top = (health) => [
  h("a", { href: link.overview(), class: `brand ${health.mood}`, "aria-label": `supnode: ${health.says}` }, glyph(health.mood), "supnode"),
  h("nav", { "aria-label": "Views" }, tabs.map(([says, href, those]) => h("a", { key: says, href, "aria-current": those.includes(at.view) && !view.login ? "page" : undefined }, says))),
  h("button", { type: "button", class: "find", onclick: find, "aria-keyshortcuts": "/" }, "Find", h("kbd", {}, "/")),
  token.get() && !view.login && h("button", { type: "button", class: "plain", title: `The token ${cluster.access.token ?? ""} has the role ${cluster.access.role}`, onclick: () => {
    token.set("");
    begin();
  } }, "Log out"),
];

/** note says when what is to be seen is not how it is now. */
function note() {
  const { since } = cluster.connection;
  const { node, leaderless } = cluster.status;
  const others = elsewhere();
  const lost = silentFor() > 0;
  if (lost && !cluster.loaded) return h("p", { class: "lost" }, "This node does not answer yet. The page goes on by itself.");
  if (!lost && (!leaderless || now() - Date.parse(leaderless) < 1500)) return "";
  return h("p", { class: "lost" },
    lost ? `${node} does not answer since ${clock(since)}, for ${span(silentFor())}. This is how it was then; the page goes on by itself when the node is back.`
      : `${node} knows no leader since ${clock(leaderless)}: this is how the cluster was then. The page goes on by itself.`,
    others.length > 0 && [" Look from ", others.map(([name, url], i) => [i > 0 && ", ", h("a", { key: name, href: url }, name)])]);
}

/** elsewhere are the dashboards of other nodes that can be reached from here: one on loopback only from its own host. */
function elsewhere() {
  const near = (host) => /^(127\.|localhost$|\[::1\]$)/.test(host);
  return [...cluster.nodes.values()].filter((n) => n.admin && n.status === "up" && n.name !== cluster.status.node).flatMap((n) => {
    const url = URL.parse(`${location.protocol}//${n.admin}/${location.hash}`);
    return url && near(url.hostname) === near(location.hostname) ? [[n.name, url.href]] : [];
  });
}

document.querySelector(".skip").onclick = (e) => {
  e.preventDefault(); // the address names the view
  part("main").focus();
};

addEventListener("hashchange", () => {
  turn();
  part("main").querySelector("h1")?.focus({ preventScroll: true });
});

addEventListener("keydown", (e) => {
  if (e.key !== "/" || e.ctrlKey || e.metaKey || e.altKey || document.querySelector("dialog[open]") || e.target.closest("input, textarea, select")) return;
  e.preventDefault();
  find();
});

watch(see);
turn();
begin();
let turns = 0;
setInterval(() => {
  look(++turns);
  if (!document.hidden) see();
}, 1000);
