// Package ports forwards TCP connections to commands on any node, and opens the published ports, which
// package proxy serves.
//
// # Published ports
//
// A command listens on PORT, which is its port or is assigned. 0.0.0.0:80 accepts only IPv4. [::]:80
// accepts IPv4 and IPv6, or only IPv4 on a node whose publish.allow has 0.0.0.0 but not ::. The ports
// of a Compose file use [::] unless they name an address.
//
//   - The target is a replica set: Connections rotate over the ready replicas. A replica that refuses,
//     or does not answer within 1 s, is skipped.
//   - No replica accepts: A new connection waits up to 10 s, and is then reset.
//   - A command is stopped: Its stop signal waits for open connections, up to 1 s or a quarter of
//     shutdown_timeout.
//   - A host stops responding: Its connections are reset within 8 s, and its replicas are tried last.
//   - The cluster has no leader: Nodes keep their last list of replicas, so keep commands stay
//     reachable. A server that restarts meanwhile opens its ports within one lease, and an agent needs
//     one reachable server.
//
// A command with publish or a route needs no port. At each start, its node picks a free port from
// 20000 to 32767, sets PORT and replaces ${PORT} in args, env and probes. Only the node knows the
// number, so service discovery does not list the command.
//
// In a private container, PORT is container_port, or is assigned in the same way. To publish another
// of its ports, write "publish: {listen: 443, port: 443}".
//
// # When a route is failing
//
// A request has failed if its status is 500 or more, or if the replica cut its response short. The
// node's own redirects are not counted. A status of 401 to 499 is not a failure, so look in the access
// log if visitors get those.
//
// The cluster adds up the requests of all nodes for the last 15 seconds, and then looks further back
// until it can decide:
//
//   - The route works: Less than a quarter of the requests have failed, and at least five have not.
//   - The route is failing: A quarter of the requests, and at least ten, have failed, and the failures
//     have lasted for 15 seconds.
//
// A busy route that breaks is thus reported after 15 seconds, and a route with one request a minute
// after ten minutes. If every request has failed, the failures last until now, even if the visitors
// have given up. After five minutes without a failure, the route is no longer called failing.
//
// Silence does not show that a route has recovered. If its last ten or more requests all failed, the
// critical problem therefore becomes the warning route_failed, which says that there have been no
// requests since. The warning ends when a request succeeds (a 404 counts), when a replica is replaced
// or added, or after a day. A node forgets its requests when it restarts.
//
// Two more kinds of request count as failures, but only if no later request has succeeded. The route
// is failing after twenty such requests instead of ten.
//
//   - The client gave up after waiting for three seconds or more. That happens when an application
//     hangs, but also to long polls.
//   - The replica answered with status 400. Django does that after you change the route's host without
//     adding it to ALLOWED_HOSTS.
package ports
