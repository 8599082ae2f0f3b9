// The entry point: page frame, routing and rendering.
//
// A view is a function (names, signal) that returns {title, render, afterRender}. names come from the
// route, and signal aborts when the user leaves the view. An editor also has hasUnsavedText and discard.

import { can, isLimited, token } from "./api.js";
import { backupsView } from "./backups.js";
import { bundlesView } from "./bundles.js";
import { childView } from "./child.js";
import { childrenView } from "./children.js";
import { backToOverview, button, icon, notFound, pageHeader } from "./components.js";
import { clearToast, confirmAction } from "./dialog.js";
import { h, render } from "./dom.js";
import { drafts, editorView } from "./editor.js";
import { eventsView } from "./events.js";
import { clock } from "./format.js";
import { headline, isStale, isUnreachable } from "./health.js";
import { historyView } from "./history.js";
import { loginView } from "./login.js";
import { nodeView } from "./node.js";
import { overviewView } from "./overview.js";
import { beginVisit, keepingPosition } from "./position.js";
import { currentRoute, link } from "./routes.js";
import { schedulesView } from "./schedules.js";
import { openSearch } from "./search.js";
import { secretsView } from "./secrets.js";
import { serversView } from "./servers.js";
import { setLogView } from "./set-log.js";
import { store, subscribe } from "./store.js";
import { supervisorView } from "./supervisor.js";
import { connect } from "./sync.js";
import { usageView } from "./usage.js";
import { volumesView } from "./volumes.js";

const tabs = [
  { label: "Overview", href: link.overview(), views: { overview: overviewView, node: nodeView } },
  { label: "Children", href: link.children(),
    views: { children: childrenView, supervisor: supervisorView, child: childView, apply: editorView, history: historyView, logs: setLogView } },
  { label: "Schedules", href: link.schedules(), views: { schedules: schedulesView }, visible: () => store.schedules.size > 0 },
  { label: "Volumes", href: link.volumes(), views: { volumes: volumesView }, allowed: () => can("list-volumes"), visible: () => store.cluster.version >= 5 },
  { label: "Backups", href: link.backups(), views: { backups: backupsView }, allowed: () => can("list-backups"), visible: () => store.cluster.version >= 6 },
  { label: "Bundles", href: link.bundles(), views: { bundles: bundlesView }, allowed: () => can("list-bundles"), visible: () => store.cluster.version >= 4 },
  { label: "Usage", href: link.usage(), views: { usage: usageView }, allowed: () => can("get-usage") },
  { label: "Secrets", href: link.secrets(), views: { secrets: secretsView }, allowed: () => can("list-secrets"), visible: () => store.cluster.version >= 4 },
  { label: "Events", href: link.events(), views: { events: eventsView } },
  { label: "Servers", href: link.servers(), views: { servers: serversView }, allowed: () => !isLimited() },
];

const element = (id) => document.getElementById(id);
const loadingView = () => ({ title: "Loading", render: () => pageHeader("", "Loading…") });
const notFoundView = () => ({ title: "Not found", render: () => notFound("Page") });
const forbiddenView = () => ({ title: "Not available", render: () => [pageHeader("", "This page is not available to your token"), backToOverview] });
const isAllowed = (tab) => tab.allowed?.() ?? true;
const visibleTabs = () => tabs.filter((tab) => isAllowed(tab) && (tab.visible?.() ?? true));
const search = () => openSearch(() => [...visibleTabs(), ...(can("apply-manifest") ? [{ label: "Apply a manifest", href: link.editor() }] : [])]);
const currentTab = () => tabs.find((tab) => Object.hasOwn(tab.views, currentRoute().view));

let mounted; // {create, session, lifetime, view, hash}

function viewToShow() {
  if (store.connection === "unauthorized") return loginView;
  if (!store.loaded) return loadingView;
  const tab = currentTab();
  if (!tab) return notFoundView;
  return isAllowed(tab) ? tab.views[currentRoute().view] : forbiddenView;
}

function mount() {
  mounted?.lifetime.abort();
  if (mounted?.session !== store.session) clearToast();
  for (const dialog of document.querySelectorAll("dialog")) {
    dialog.close();
    render(dialog);
  }
  beginVisit();
  const [create, lifetime] = [viewToShow(), new AbortController()];
  mounted = { create, lifetime, session: store.session, hash: location.hash, view: create(currentRoute().names, lifetime.signal) };
  render(element("main"));
}

/** Calls leave at once, or after the user has given up the view's unsaved text. */
function askToLeave(leave) {
  const { view } = mounted;
  if (!view.hasUnsavedText?.()) return leave();
  const run = () => {
    view.discard();
    leave();
  };
  confirmAction({ title: "Leave the editor", text: "Your changes are not applied.", label: () => "Discard changes", dismiss: "Keep editing", danger: true, local: true, run });
}

/** Undoes a navigation that would lose text, and asks first. It reports whether the view has such text. */
function keepUnsavedText() {
  if (!mounted?.view.hasUnsavedText?.()) return false;
  const { hash } = location;
  if (hash !== mounted.hash) {
    history.replaceState(history.state, "", mounted.hash);
    askToLeave(() => (location.hash = hash));
  }
  return true;
}

function update() {
  keepUnsavedText(); // a frame can precede the hashchange event
  if (mounted?.session !== store.session || mounted.create !== viewToShow()) mount();
  const { view } = mounted;
  const status = headline();
  keepingPosition(() => {
    render(element("top"), navigation(status));
    render(element("note"), isStale() && staleBanner(status));
    render(element("main"), view.render());
    view.afterRender?.(element("main"));
  });
  render(element("announcement"), status.title);
  document.title = `${view.title ?? status.title} · supnode`;
  setFavicon(status.level);
}

// Inline, because nothing can be fetched while the node is down.
const favicons = {
  ok: '<circle fill="#2f9e6e" cx="16" cy="16" r="9"/>',
  error: '<path fill="#e0483e" d="M16 5 28 26H4z"/>',
  warn: '<path fill="#d08a1d" d="M16 4 28 16 16 28 4 16z"/>',
  idle: '<path fill="#8a98a7" d="M8 8h16v16H8z"/>',
};

function setFavicon(level) {
  if (element("icon").dataset.level === level) return;
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32">${favicons[level] ?? favicons.idle}</svg>`;
  element("icon").href = `data:image/svg+xml,${encodeURIComponent(svg)}`;
  element("icon").dataset.level = level;
}

const navigation = (status) => [
  h("a", { href: link.overview(), class: "brand", "aria-label": `supnode: ${status.title}` }, icon(status.level), "supnode"),
  h("nav", { "aria-label": "Views" }, visibleTabs()
    .map((tab) => h("a", { key: tab.label, href: tab.href, "aria-current": tab === currentTab() && "page" }, tab.label))),
  h("button", { type: "button", class: "find", onclick: search, "aria-keyshortcuts": "/" }, "Search", h("kbd", {}, "/")),
  token.get() && button("Log out", () => askToLeave(logOut), { class: "plain", title: describeToken(store.access) }),
];

const describeToken = ({ token: name = "Token", role, scope }) => `${name} (${role}${scope ? ` of ${scope.apps.join(", ")}` : ""})`;

function logOut() {
  token.set("");
  drafts.clear();
  connect();
}

function staleBanner(status) {
  const lastUpdate = isUnreachable() ? store.lastContact : store.leaderSeenAt;
  const others = otherDashboards();
  return h("p", { class: "banner" }, status.title, isUnreachable() && store.error.problem?.code && `: ${store.error.message}`, ". ",
    store.loaded && `The data below may be stale${lastUpdate ? ` (last updated ${clock(lastUpdate + store.clockSkew)})` : ""}. `,
    "Retrying automatically.", others.length > 0 && [" Other servers:", others]);
}

/** Links to other servers' dashboards, unless a proxy or a loopback address makes them unreachable. An agent needs a server to answer. */
function otherDashboards() {
  const isLoopback = (host) => /^(127\.|localhost$|\[::1\]$)/.test(host);
  const urlOf = (n) => n?.admin && URL.parse(`${location.protocol}//${n.admin}/${location.hash}`);
  if (location.pathname !== "/" || urlOf(store.nodes.get(store.status.node))?.port !== location.port) return [];
  return [...store.nodes.values()]
    .filter((n) => n.status === "up" && n.role !== "agent" && n.admin !== store.nodes.get(store.status.node).admin)
    .filter((n) => urlOf(n) && isLoopback(urlOf(n).hostname) === isLoopback(location.hostname))
    .slice(0, 5).map((n) => [" ", h("a", { key: n.name, href: urlOf(n).href, class: "name" }, n.name)]);
}

document.querySelector(".skip").onclick = (e) => {
  e.preventDefault(); // the fragment holds the route
  element("main").focus();
};

addEventListener("beforeunload", (e) => {
  if (mounted?.view.hasUnsavedText?.()) e.preventDefault();
});

addEventListener("hashchange", () => {
  if (keepUnsavedText()) return;
  mount();
  update();
  element("main").querySelector("h1")?.focus({ preventScroll: true });
});

addEventListener("keydown", (e) => {
  if (e.key !== "/" || e.ctrlKey || e.metaKey || e.altKey || e.target.closest("input, textarea, select, dialog")) return;
  e.preventDefault();
  search();
});

subscribe(update);
connect();
