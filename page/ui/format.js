// How times, numbers and states are said.

import { skew } from "./api.js";

export const now = () => Date.now() + skew.ms; // as the node's clock has it

/** span is how long something took or lasts, in ms, in two units at most. */
export function span(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return s < 600 && s % 60 ? `${Math.floor(s / 60)} min ${s % 60} s` : `${Math.floor(s / 60)} min`;
  if (s < 86_400) return `${Math.floor(s / 3600)} h ${Math.floor((s % 3600) / 60)} min`;
  return `${Math.floor(s / 86_400)} d ${Math.floor((s % 86_400) / 3600)} h`;
}

/** brief is a short span, to a tenth of a second. */
export const brief = (ms) => (ms < 10_000 ? `${(Math.max(100, ms) / 1000).toFixed(1)} s` : span(ms));

const today = new Intl.DateTimeFormat("en-GB", { hour: "2-digit", minute: "2-digit", second: "2-digit" });
const other = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short", hour: "2-digit", minute: "2-digit", second: "2-digit" });

/** clock is a point in time; one of another day has its date. */
export function clock(time) {
  const at = new Date(time);
  return (Math.abs(now() - at) < 86_400_000 && at.getDate() === new Date(now()).getDate() ? today : other).format(at);
}

export const ago = (time) => span(now() - new Date(time));

/** millis is a duration of the API ("1m0.5s"), in ms. */
export function millis(duration) {
  const units = { h: 3_600_000, m: 60_000, s: 1000, ms: 1, "µs": 0.001, ns: 0.000_001 };
  let all = 0;
  for (const [, n, unit] of String(duration).matchAll(/([\d.]+)(h|ms|m|s|µs|ns)/g)) all += Number(n) * units[unit];
  return all;
}

const numbers = new Intl.NumberFormat("en-GB");
export const number = (n) => numbers.format(n);

/** part says how many of all there are. */
export const part = (n, all) => `${number(n)} of ${number(all)}`;

/** count says how many there are: "1 child", "2,000 children". */
export function count(n, one, many = `${one}s`) {
  return `${numbers.format(n)} ${n === 1 ? one : many}`;
}

export const children = (n) => count(n, "child", "children");

// What a child does, and how well that is.
const statuses = {
  running: { says: "runs", mood: "well" },
  starting: { says: "starts", mood: "moves" },
  restarting: { says: "is started again", mood: "moves" },
  stopping: { says: "is being stopped", mood: "moves" },
  backoff: { says: "waits before it is started again", mood: "bad" },
  pending: { says: "waits for a node", mood: "bad" },
  exited: { says: "has ended", mood: "rests" },
  stopped: { says: "is stopped", mood: "rests" },
};

export const statusOf = (c) => (c.hanging ? { says: "does not stop", mood: "bad" } : statuses[c.status] ?? { says: c.status, mood: "moves" });

/** tally says how many of some children run, of those that are to: who has ended for good, or was stopped by hand, rests. */
export function tally(list) {
  const running = list.filter((c) => c.status === "running").length;
  const rests = list.filter((c) => statuses[c.status]?.mood === "rests").length;
  const due = list.length - rests;
  const says = `${running === due ? children(running) : `${number(running)} of ${children(due)}`} running${rests > 0 ? `, ${number(rests)} at rest` : ""}`;
  return { all: running === due, short: part(running, due), says };
}

const colours = /\x1b(?:\[[\x20-\x3f]*[\x40-\x7e]|\][^\x07\x1b]*(?:\x07|\x1b\\))/g; // and all else that a terminal takes for orders
const unseen = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g; // the last of them turn letters round

/** plain is what a command wrote, as a terminal leaves it: without colours and what was written over. What else is unseen is spelled out. */
export const plain = (text) => text.replace(colours, "").split("\n").map((line) => line.split("\r").findLast(Boolean) ?? "").join("\n")
  .replace(unseen, (c) => (c < "\xa0" ? "\\x" : "\\u") + c.charCodeAt(0).toString(16).padStart(c < "\xa0" ? 2 : 4, "0"));

const ends = {
  normal: "ended by itself",
  shutdown: "was asked to stop",
  killed: "was killed: it did not stop in time",
  error: "crashed",
  node_down: "was lost with its node",
};

/** exitWords is how a child ended, in a line; what its code said beyond that is on its page. */
export function exitWords(exit) {
  if (!exit) return "";
  const detail = exit.reason === "node_down" ? "" : plain(exit.detail ?? exit.exit ?? "").split("\n", 1)[0];
  return `${ends[exit.reason] ?? exit.reason}${detail && `: ${detail}`}`;
}

export const strategies = {
  one_for_one: "A child that fails is started again alone.",
  one_for_all: "When one child fails, all are stopped and started again.",
  rest_for_one: "When a child fails, it and those after it are started again.",
  simple_one_for_one: "Children come from one template; each is started again alone.",
};
