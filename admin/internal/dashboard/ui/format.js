// Formatting of times, numbers and program output.

import { store } from "./store.js";

/** Returns the current time by the node's clock. */
export const now = () => Date.now() + store.clockSkew;
export const age = (time) => now() - Date.parse(time);

/** Formats milliseconds in at most two units. */
export function duration(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return s < 600 && s % 60 ? `${Math.floor(s / 60)} min ${s % 60} s` : `${Math.floor(s / 60)} min`;
  if (s < 86_400) return `${Math.floor(s / 3600)} h ${Math.floor((s % 3600) / 60)} min`;
  return `${Math.floor(s / 86_400)} d ${Math.floor((s % 86_400) / 3600)} h`;
}

export function preciseDuration(ms) {
  if (ms < 100) return "<0.1 s";
  return ms < 10_000 ? `${(ms / 1000).toFixed(1)} s` : duration(ms);
}

const timeFields = { hour: "2-digit", minute: "2-digit", second: "2-digit" };
const timeOnly = new Intl.DateTimeFormat("en-GB", timeFields);
const withDate = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short", ...timeFields });
const withYear = new Intl.DateTimeFormat("en-GB", { year: "numeric", day: "numeric", month: "short", ...timeFields });

/** Formats a time in the browser's time zone, with the date unless it is today. */
export function clock(time) {
  const [at, today] = [new Date(time), new Date(now())];
  if (at.getFullYear() !== today.getFullYear()) return withYear.format(at);
  return (at.toDateString() === today.toDateString() ? timeOnly : withDate).format(at);
}

export const since = (time) => (time ? `since ${clock(time)} (${duration(age(time))})` : "");

/** Parses a Go duration such as "1m0.5s" into milliseconds. */
export function parseDuration(text) {
  const units = { h: 3_600_000, m: 60_000, s: 1000, ms: 1, "µs": 0.001, ns: 0.000_001 };
  return [...String(text).matchAll(/([\d.]+)(h|ms|m|s|µs|ns)/g)].reduce((sum, [, n, unit]) => sum + n * units[unit], 0);
}

export const number = new Intl.NumberFormat("en-GB").format;
export const count = (n, one, many = `${one}s`) => `${number(n)} ${n === 1 ? one : many}`;
export const childCount = (n) => count(n, "child", "children");
export const percent = (fraction) => `${(100 * fraction).toFixed(1)}%`;
export const humanize = (identifier = "") => identifier.replaceAll("_", " ");
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** The space in the result is a no-break one. */
export function bytes(n) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(n, 1)) / 10));
  return `${(n / 1024 ** power).toFixed(power ? 1 : 0)}\u00a0${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

const ansiEscapes = /\x1b(?:\[[\x20-\x3f]*[\x40-\x7e]|\][^\x07\x1b]*(?:\x07|\x1b\\))/g;
const controls = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g; // including bidi controls

/** Strips ANSI escapes and text overwritten by \r, and spells out other control characters. */
export const sanitize = (text) => text.replace(ansiEscapes, "")
  .split("\n").map((line) => line.split("\r").findLast(Boolean) ?? "").join("\n")
  .replace(controls, (c) => (c < "\xa0" ? "\\x" : "\\u") + c.charCodeAt(0).toString(16).padStart(c < "\xa0" ? 2 : 4, "0"));

/** Returns the ID of a child, or the quoted text of a key whose ID encodes it, as package keytext does. */
export function childName(id) {
  if (!id.startsWith("x--")) return id;
  try {
    const encoded = id.slice(3).replaceAll("-", "+").replaceAll("_", "/"), binary = atob(encoded);
    const text = new TextDecoder("utf-8", { fatal: true }).decode(Uint8Array.from(binary, (c) => c.charCodeAt(0)));
    const isOwnID = /^[\w-][\w.-]*$/.test(text) && !/^(x--|child_(0|[1-9]\d*)$)/.test(text);
    return isOwnID || btoa(binary).replaceAll("=", "") !== encoded ? id : sanitize(JSON.stringify(text));
  } catch {
    return id;
  }
}

/** Returns the path of a child for display. */
export const childLabel = (child) => `${child.supervisor}/${childName(child.id)}`;

export const exitVerbs = { normal: "exited", shutdown: "stopped", killed: "killed", error: "crashed", node_down: "lost with its node" };

/** Returns the cause in a last_exit or a child_stopped event, on one line. */
export function exitCause(exit) {
  if (exit.reason === "node_down") return "";
  if (exit.error_line && !exit.output) return sanitize([exit.cause, exit.error_line].filter(Boolean).join(": "));
  return sanitize(exit.detail ?? exit.cause ?? exit.exit ?? "").split("\n", 1)[0];
}

export const describeExit = (exit) => (exit ? [exitVerbs[exit.reason] ?? exit.reason, exitCause(exit)].filter(Boolean).join(": ") : "");

/** Indents JSON, keeping values that fit on one line. */
export function prettyJSON(value, indent = "") {
  const line = JSON.stringify(value, null, 1).replace(/\n\s*/g, " ");
  if (indent.length + line.length <= 72 || typeof value !== "object" || value === null) return line;
  const list = Array.isArray(value);
  const items = Object.entries(value).map(([name, v]) => `${indent}  ${list ? "" : `${JSON.stringify(name)}: `}${prettyJSON(v, `${indent}  `)}`);
  return `${list ? "[" : "{"}\n${items.join(",\n")}\n${indent}${list ? "]" : "}"}`;
}

// The reason why a child waits begins with one of these error codes.
const pendingCodes = {
  no_available_node: "no node can run it", behavior_not_found: "no node has its behavior", selector_not_registered: "its selector is not registered",
};
const pendingCode = new RegExp(`\\b(${Object.keys(pendingCodes).join("|")})\\b`, "g");

/** Replaces the error codes in a message of the server with words. */
export const inWords = (text) => text.replace(pendingCode, (code) => pendingCodes[code]);
