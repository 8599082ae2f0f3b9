// Routes live in the URL fragment: #/VIEW/NAME…?filter=value.

import { notify } from "./store.js";

const to = (...parts) => `#/${parts.filter(Boolean).map(encodeURIComponent).join("/")}`;

export const link = {
  overview: () => "#/",
  children: () => to("children"),
  supervisor: (name) => to("supervisor", name),
  history: (name) => to("history", name),
  logs: (supervisor, set) => to("logs", supervisor, set),
  child: (supervisor, id) => to("child", supervisor, id),
  node: (name) => to("node", name),
  schedules: () => to("schedules"),
  bundles: () => to("bundles"),
  volumes: () => to("volumes"),
  backups: () => to("backups"),
  usage: () => to("usage"),
  secrets: () => to("secrets"),
  events: () => to("events"),
  servers: () => to("servers"),
  editor: (name, revision) => to("apply", name, revision),
};

export const onlyProblems = (href) => `${href}?status=problems`;

const path = () => location.hash.split("?")[0] || "#/";
const query = () => new URLSearchParams(location.hash.slice(path().length));

export function currentRoute() {
  try {
    const [view, ...names] = path().replace(/^#\/?/, "").split("/").map(decodeURIComponent);
    return { view: view || "overview", names };
  } catch {
    return { view: "invalid", names: [] };
  }
}

export const param = (name) => query().get(name) ?? "";

/** Stores a filter in the URL without adding a history entry. */
export function setParam(name, value) {
  const params = query();
  value ? params.set(name, value) : params.delete(name);
  history.replaceState(history.state, "", params.size ? `${path()}?${params}` : path());
  notify();
}
