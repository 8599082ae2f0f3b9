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
package rpc
