// Package proxy carries a node's application traffic in a process of its own, so that a flood or a
// crash cannot cost the node its lease, and a restart in place cuts no connection.
//
// The node runs a [Manager], which starts the proxy from the node's binary while there is traffic to
// serve. The node keeps everything that needs its authority. It owns the listening sockets, connects to
// its commands, and performs the handshakes with other nodes. It passes these sockets over a control
// socket, and the proxy balances and copies. For a moment, it may repeat a connection to a command
// outside a container by itself, with the same checks. An embedded node runs the proxy as goroutines, over the same control
// socket.
//
// The proxy exits when its control socket closes. Before a restart in place, the node retires it: the
// proxy stops accepting and exits after its last connection. A retired proxy only learns which routes have
// new rules, so both ends of the rest of the protocol are always the same binary.
//
// # Limits
//
//   - Published connections per node: A quarter of its open file limit (an eighth under node.Start),
//     at most 30,720, and a reserve of 64 per port.
//   - Forwarded connections: 90 % of the open file limit of forward and 55 % of the node's, at most
//     65,536.
//   - forward processes per node: 512.
//   - Buffered data per connection and hop: 256 KiB, or up to 4 MiB for a fast transfer.
//   - Connections per process that wait for a slow reader: 1,024; a further one is reset after 1 s.
//
// At a limit, further clients wait in the listen queue. While they do, a connection that its client
// has closed is reset after 5 s without data. Two nodes share one TCP connection in each direction, so
// packet loss delays all traffic between them.
//
// Routes may use half of a node's published connections. At that limit, the client that has been idle
// longest is disconnected for each new one.
//
// # Connections in a restart in place
//
// The previous proxy keeps running until its last connection ends. Its connections are missing from
// the metrics, and do not delay the stop of a command. Clients of a route finish their requests and
// are asked to reconnect.
//
// A connection to a published port is cut in these cases:
//
//   - It has not reached a replica yet: After 2 s.
//   - Its two nodes connected through a relay, even if their link has recovered since: 2 s into the
//     restart of either node, or when the relay restarts.
//   - It is older than the node's last three restarts, and each left a proxy with connections: At the
//     next restart that leaves one.
//   - Its proxy is retired, and any node's certificate is revoked: At the revocation.
package proxy
