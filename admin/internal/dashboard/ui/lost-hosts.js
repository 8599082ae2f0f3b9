// Finds the problems that a lost host causes, so that the overview can list them under that host.

import { appOf, commandOf, keyOf, lastNodeOf, serviceOf, store, workers } from "./store.js";

const lossKinds = ["node_down", "server_down"];
const childKinds = ["disconnected", "service_down", "degraded", "crash_loop", "slow_start", "job_waiting", "job_overdue"];
const volumeKinds = ["volume", "backup_failed", "backup_overdue"];
const trafficKinds = ["route_failing", "route_failed", "port_failing"];

// A server that only lags is not lost, and its other problems are more likely causes than effects.
const isLoss = (p) => lossKinds.includes(p.kind) && ["down", "left"].includes(store.nodes.get(p.node)?.status);

/** Returns, for each problem of the store, the index of the host's problem that explains it, or undefined. */
export function causesOfProblems() {
  const lost = new Map(store.problems.flatMap((p, i) => (isLoss(p) ? [[p.node, i]] : [])));
  if (lost.size === 0) return [];
  const volumes = new Map(store.problems.filter((p) => p.kind === "volume")
    .map((p) => [p.subject, [...lost.keys()].find((node) => p.detail.includes(`node ${node} is down`))]));
  const down = new Set(store.problems.filter((p) => ["disconnected", "service_down"].includes(p.kind)).map((p) => p.subject));
  const [children, outages, apps] = [new Map(), new Map(), new Map()];
  for (const c of workers()) { // in start order, so a dependency comes first
    const dependencies = (c.after ?? []).map((id) => outages.get(`${c.supervisor}/${id}`));
    const host = [...awaitedHosts(c, volumes), ...dependencies].find((node) => lost.has(node));
    if (!host) continue;
    for (const subject of [keyOf(c), serviceOf(c), c.supervisor]) children.set(subject, host);
    if (down.has(serviceOf(c))) {
      outages.set(serviceOf(c), host);
      apps.set(appOf(c.supervisor), host);
    }
  }
  return store.problems.map((p) => {
    if (lossKinds.includes(p.kind)) return undefined;
    if (childKinds.includes(p.kind)) return lost.get(children.get(p.subject));
    if (volumeKinds.includes(p.kind)) return lost.get(volumes.get(p.subject));
    return lost.get(trafficKinds.includes(p.kind) ? apps.get(p.supervisor) : p.node);
  });
}

/** Returns the hosts whose loss would explain why a child is not running. */
function awaitedHosts(c, volumes) {
  if (c.status === "disconnected") return [c.node];
  if (c.status !== "pending") return [];
  const ofVolumes = (commandOf(c).volumes ?? []).map((mount) => volumes.get(`${appOf(c.supervisor)}/${mount.split(":", 1)[0]}`));
  return [...ofVolumes, c.selector?.node, lastNodeOf(c)];
}
