// Package httpproxy serves routes: it terminates TLS, matches requests by host and path, and balances
// them over replicas. It knows nothing of the cluster; the caller supplies the table and the connections.
//
// # Requests
//
// Several commands can share a host if their paths differ and their tls is the same. The longest match
// of whole segments wins, so /api matches /api/users but not /apiary. The command gets the whole path,
// the original Host, and X-Forwarded-For, -Host and -Proto.
//
// The redirect of redirect_from is permanent (308), and keeps the path. *.example.com matches
// anna.example.com, but neither example.com nor a.b.example.com. A host that has routes of its own
// never uses the wildcard's.
//
//   - Unknown host or path: 404, or a failed TLS handshake.
//   - A .. segment, if a route of the host has a path: 400.
//   - The app is stopped or in maintenance: 503, which does not count as a failure.
//   - No replica accepts a connection for 10 s, and none is stopping: 503.
//   - The response_timeout expires: 504.
//   - A replica fails during a request: 502. A GET, HEAD or OPTIONS without a body or any response is
//     first repeated once, on a new connection.
//   - Headers above 64 KiB: 431.
//   - A handshake or headers take 10 s, a body or response stalls for a minute, or a client is idle
//     for two: The connection is closed.
//
// # Rules
//
// A request passes the ACME challenge, the redirects, allow, the maintenance notice and the password, in this order
// (guard.go). Each replica comes with the rules of the table that lists it. If they are not those that the request has
// passed, as after a wait for a replica, the request begins again. Each new table checks the open streams too. A
// proxy that a restart in place has retired gets no tables, and ends all streams of a route whose guard has changed.
//
// The headers of a response are edited in this order: the route's own, those that keep a guarded response out of shared
// caches, the session's cookie, and those of compression. Compression is ours because gzhttp's defaults delay the
// headers of event streams, ignore no-transform and keep strong ETags.
//
// Each node counts wrong passwords by itself, and treats a /64 of IPv6 as one client. A session lasts until the
// browser closes, the secret changes or 30 days have passed.
//
// # Stopping a replica
//
// A replica that is about to stop gets no new requests, and its stop signal waits for the open ones:
//
//   - 30s, the default. Requests may take: 25 s. The command is killed: 30 s after the stop began.
//   - 5s. Requests may take: 25 s, or 3.75 s if the node itself is shutting down. The command is
//     killed: 5 s after the signal.
//   - infinity. Requests may take: 25 s, and then as long as the command keeps serving them after the
//     signal. The command is killed: Never.
//   - Any other. Requests may take: Three quarters of a timeout of up to 20 s, and all but 5 s of a
//     longer one. The command is killed: When the timeout has passed since the stop began.
//
// WebSockets delay the stop signal by at most a second, and stay open so that the app can close them
// with a close frame. If it does not, the node closes them after three quarters of the remaining time,
// or 10 s after the signal if that is sooner. That wait is added to shutdown_timeout, unless the node
// itself is shutting down, so the app still has its time to save. No WebSocket stays open for more
// than 35 s after its replica has left the route. Event streams that answer a GET are closed at once,
// so that their clients reconnect to another replica.
//
// # Sticky routes
//
//   - Name: Each route has its own cookie, named supnode_ and eight hexadecimal digits.
//   - Value: It consists of keyed hashes, and reveals no node or address. Many visitors share a value,
//     and the nodes store nothing about them.
//   - Attributes: It lasts for the browser's session, and has the route's Path and HttpOnly. Over
//     HTTPS, also behind a trusted proxy, it has Secure and SameSite=None, and otherwise SameSite=Lax.
//   - No cookie, or an invalid one: The request goes to the next replica, and the response sets the
//     cookie.
//   - The replica is unready, unreachable or gone: The visitor moves to a ready replica and gets a new
//     cookie. Replicas of the same version come first, which are those with the same command, image,
//     bundle, files and env.
//
// Only a visitor's first response and the one after a move have Set-Cookie, and the app's
// Cache-Control is never changed.
//
// A sticky route cannot fix these problems:
//
//   - A visitor moves for good if one request cannot reach its replica, even if the replica keeps
//     running. "supnode nodes restart" can cause that for visitors who enter by another node. Keep
//     sessions in a database, or restart nodes at a quiet time.
//   - A broadcast reaches only the visitors of one replica. Connect the replicas, for example with
//     Socket.IO's Redis adapter.
//   - A client that returns no cookie is not kept on a replica. Set withCredentials in a Socket.IO
//     client that runs in Node.js or on another origin.
//   - The load is uneven. The last old replica gets all visitors from before the deploy, and a new
//     replica gets only new or displaced ones. Leave spare capacity, or deploy at a quiet time.
//
// # The access log
//
// A line appears within about a second after its request has ended. It has the time, followed by these
// fields in logfmt:
//
//   - status: The status of the response, or 499 if the client left before it began.
//   - method, scheme, host, path: The request. Values are truncated after 1,024 bytes.
//   - query: The query string, only with "routes.access_log: queries", because it often holds tokens.
//   - duration, bytes: The time until the response ended, and the size of its body. The data of a
//     WebSocket is not counted.
//   - client: The client's address, also behind a trusted proxy or balancer.
//   - node, replica: The node that accepted the request, and the last replica that it tried.
//   - error, detail: Why the client did not get a whole response from a replica.
//
// Two kinds of requests are in neither the log nor the metrics: those whose handshake or headers are
// invalid, and those that are still open when their node restarts in place.
//
// # The PROXY protocol
//
// Connections from the addresses in routes.proxy_protocol, including a balancer's health checks, must
// begin with a header of version 1 or 2. All others must not.
package httpproxy
