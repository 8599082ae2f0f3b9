// Periodic requests that never overlap and that back off for hidden tabs and slow responses.

import { notify, store } from "./store.js";

const hiddenInterval = 10_000;
const maxBackoff = 3000;
const sleepers = new Set();

/** Runs every poll now, for example after a write. */
export function refreshNow() {
  store.refreshes++;
  for (const wake of [...sleepers]) wake();
}

document.addEventListener("visibilitychange", () => document.hidden || refreshNow());

function sleep(ms) {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      sleepers.delete(wake);
      resolve();
    };
    const timer = setTimeout(wake, ms);
    sleepers.add(wake);
  });
}

/** Calls task repeatedly until signal aborts. */
export async function poll(interval, signal, task) {
  while (!signal.aborted) {
    const start = performance.now();
    await task();
    const backoff = Math.min(maxBackoff, 2 * (performance.now() - start));
    await sleep(Math.max(interval, document.hidden ? hiddenInterval : backoff));
  }
}

/**
 * Returns an object that holds the latest result of load as either value or error. While the connection is lost, it
 * has only that error, because its own request may hang for much longer.
 */
export function resource(interval, signal, load) {
  let latest = {};
  poll(interval, signal, async () => {
    try {
      latest = { value: await load() };
    } catch (error) {
      latest = { error };
    }
    notify();
  });
  const current = () => (store.connection === "lost" ? { error: store.error } : latest);
  return {
    get value() { return current().value; },
    get error() { return current().error; },
  };
}
