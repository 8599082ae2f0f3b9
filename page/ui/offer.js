// What this node can do, and whoever looks may ask of it: the API's own description says it.

import { cluster } from "./store.js";

const routes = {
  restart: "POST /v1/supervisors/{sup}/children/{child}/restart",
  stop: "POST /v1/supervisors/{sup}/children/{child}/stop",
  signal: "POST /v1/supervisors/{sup}/children/{child}/signal",
  terminate: "DELETE /v1/supervisors/{sup}/children/{child}",
  logs: "GET /v1/supervisors/{sup}/children/{child}/logs",
  checkpoint: "GET /v1/supervisors/{sup}/children/{child}/checkpoint",
  stopSupervisor: "DELETE /v1/supervisors/{sup}",
  apply: "PUT /v1/supervisors/{sup}",
  drain: "POST /v1/nodes/{node}/drain",
  undrain: "POST /v1/nodes/{node}/undrain",
  remove: "DELETE /v1/nodes/{node}",
  rebalance: "POST /v1/rebalance",
  lead: "POST /v1/raft/transfer-leadership",
  upgrade: "POST /v1/cluster/upgrade",
  addServer: "POST /v1/servers",
  removeServer: "DELETE /v1/servers/{server}",
  replaceServer: "POST /v1/servers/{server}/replace",
};
const roles = ["viewer", "operator", "admin"];

/** offer reports whether this node has an act, and whoever looks may do it. */
export function offer(act) {
  const role = cluster.operations?.get(routes[act]);
  return role !== undefined && roles.indexOf(cluster.access.role) >= roles.indexOf(role);
}
