// Package rpc is an implementation detail that serves the node port: one TCP port that carries Raft
// traffic, agent sync streams, RPCs, actor messages and tunnels, with optional mutual TLS.
//
// Every connection starts with a handshake that carries the protocol version, both node names and
// the traffic class. Nodes are identified by name, not by address, so a node can be reached through
// a proxy or at a new address. With TLS, both ends prove their names with a certificate from the
// cluster CA. Without TLS, a port uses only loopback addresses, and talks only to processes of root
// and of its own user, unless Config.Insecure is set.
//
// A port reaches its own node at its listener, whatever address the caller gives. It remembers the
// addresses of host names, and uses them while the name servers are slow or down.
//
// Every dial, handshake, write and call has a deadline. Queues, frames and connection counts are
// bounded, and Close waits for all goroutines. The package does not interpret payloads, track the
// leader or retry requests.
//
//	p, err := rpc.Open(rpc.Config{Node: "n1", Listen: "127.0.0.1:7101", Logger: log})
//	p.SetLeader(func() (sup.NodeName, string, bool) { … })
//	p.OnSync(func(c *rpc.SyncConn) { … })
//	p.OnMessages(func(c *rpc.MessageConn) { … })
//	p.Handle("query", func(ctx context.Context, from sup.NodeName, body []byte) (any, error) { … })
//	layer, err := rpc.ServeRaft(p, peers) // a raft.StreamLayer whose addresses identify servers
//	defer p.Close()
//
// # Slow handshakes
//
// Rule A10: An agent without a lease backs off from a server whose TLS handshakes are slow, because
// many such agents could keep small servers from electing a leader. A handshake is slow if it takes 50
// ms longer than a round trip.
//
//   - The agent begins no dial to that server while a slow handshake is under way, nor in the pause
//     after it. The pause is 500 ms at first, and doubles with each slow handshake up to 8 s. Jitter
//     shortens it by up to half. A quick handshake ends the backoff.
//   - A handshake that times out adds no pause, so agents return at once to a server that was
//     suspended. Each address and each relay of a server has its own backoff, so a path that drops
//     data does not block the others.
//   - Servers and nodes with a lease never back off. Neither do the connections that carry the traffic
//     of commands.
//   - A server skips the handshake of a client that has already closed its connection, as most have
//     after a pause of the server.
package rpc
