// The HTTP client. URLs are relative to the page, so the dashboard works under a proxy's sub-path.

import { appOf, store } from "./store.js";

const tokenKey = "supnode.token";
const readTimeout = 10_000;
const roles = ["viewer", "operator", "admin"];

/** Query parameters that read the serving node's own state, which works without a leader. */
export const stale = { consistency: "stale" };

export class APIError extends Error {
  constructor(status, problem) {
    super(problem.detail || problem.title || `HTTP status ${status}`);
    Object.assign(this, { status, problem, code: problem.code ?? "" });
  }
}

/** The token lives only as long as the tab, and is only ever sent in a header. */
export const token = {
  get: () => sessionStorage.getItem(tokenKey) ?? "",
  set: (text) => (text ? sessionStorage.setItem(tokenKey, text) : sessionStorage.removeItem(tokenKey)),
};

/** Sends a request and returns the Response, or throws. path is a list of unescaped segments. */
export async function request(path, { method = "GET", query = {}, body, headers = {}, signal } = {}) {
  const url = new URL(path.map(encodeURIComponent).join("/"), document.baseURI);
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== "") url.searchParams.set(name, value);
  }
  const sent = Date.now();
  const response = await fetch(url, {
    method, body, cache: "no-store", redirect: "error",
    signal: AbortSignal.any([store.session.signal, signal].filter(Boolean)),
    headers: {
      ...headers,
      ...(token.get() && { Authorization: `Bearer ${token.get()}` }),
      ...(body !== undefined && { "Content-Type": "application/json" }),
    },
  });
  if (Date.now() - sent < 1000) {
    const skew = Date.parse(response.headers.get("Date")) - Date.now();
    store.clockSkew = Math.abs(skew) > 2500 ? skew : 0; // the header has a resolution of 1 s
  }
  if (response.ok) return response;
  throw new APIError(response.status, await response.json().catch(() => ({})));
}

export async function get(path, query, timeout = readTimeout) {
  return (await request(path, { query, signal: AbortSignal.timeout(timeout) })).json();
}

/** Fetches every page of a list such as ["children"]. */
export async function getAll(path, query) {
  const items = [];
  let page = {};
  do {
    page = await get(["v1", ...path], { ...stale, ...query, after: page.next });
    items.push(...page[path.at(-1)]);
  } while (page.next);
  return items;
}

/** Reports whether the token is limited to apps. */
export const isLimited = () => store.access.scope !== undefined;

/** Returns why the token can only read the app that contains a supervisor, child or volume, or undefined. */
export const lockOf = (name) => store.access.locked?.find((lock) => lock.app === appOf(name))?.reason;

/** Reports whether the node has an OpenAPI operation and the token allows it. A change also names its target. */
export function can(id, target = "") {
  const operation = store.operations.get(id);
  if (operation === undefined) return false;
  if (isLimited()) return (store.access.operations ?? []).includes(id) && lockOf(target) === undefined;
  return roles.indexOf(store.access.role) >= roles.indexOf(operation.role);
}

/** Sends an OpenAPI operation. args are its path parameters, in order. */
export function send(id, args = [], options = {}) {
  const { method, path } = store.operations.get(id);
  const values = [...args];
  return request(path.split("/").slice(1).map((part) => (part.startsWith("{") ? values.shift() : part)), { ...options, method });
}

/** Like send, but returns the decoded body. */
export async function call(id, args, options) {
  return JSON.parse(await (await send(id, args, options)).text() || "{}");
}

/** Reports whether a write that failed with this error may still take effect. */
export const isUncertain = (error) => !(error instanceof APIError) || error.code === ""
  || error.code === "outcome_unknown" || error.problem.may_commit === true;

/**
 * Returns a function like call for one user action. It never retries by itself, because the user
 * may have changed their mind. After an uncertain failure, a retry of the same request reuses its idempotency key.
 */
export function writer() {
  const keys = new Map(); // by request
  return async (id, args, options = {}) => {
    const input = JSON.stringify([id, args, options]);
    if (!keys.has(input)) keys.set(input, crypto.getRandomValues(new Uint32Array(4)).join("-")); // randomUUID requires HTTPS
    try {
      return await call(id, args, {
        ...options, query: { timeout: "3s", ...options.query }, headers: { ...options.headers, "Idempotency-Key": keys.get(input) },
      });
    } catch (error) {
      if (isUncertain(error)) throw new Error(`${error.message}. The change may still take effect; retrying is safe.`);
      if (error.code !== "no_leader" && error.code !== "busy") keys.delete(input);
      throw error;
    }
  };
}

/** Returns undefined for a 404, and throws any other error. */
export function unlessMissing(error) {
  if (error.status !== 404) throw error;
}
