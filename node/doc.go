// Package node runs one member of a supnode cluster inside a Go program. Most programs need only
// these names:
//
//   - [Start] starts a [Node] from a [Config], whose [Server] list and [RPCConfig] say how nodes
//     reach each other. [ExecConfig] lets it run commands.
//   - [Node.WaitReady] waits until the node can serve requests, and [Node.Ref] addresses a child.
//   - [Node.OnLifecycleEvent] follows the cluster's events, and [WithIdempotencyKey] makes a request
//     safe to repeat.
//   - [Node.Leave] and [Node.Close] end the node.
//
// For example:
//
//	behaviors := actor.NewRegistry()
//	behaviors.Register(poolWorker)                       // before the node starts
//	n, err := node.Start(ctx, node.Config{
//		Name: "n1", DataDir: "/var/lib/myprog", Servers: servers, // the same list on every node
//		RPC: node.RPCConfig{Listen: "10.0.0.1:7101", TLS: &tls}, Behaviors: behaviors,
//	})
//	pool, err := supervisor.Start(ctx, n, supervisor.Options{Name: "pool", Children: children})
//	stop := n.OnLifecycleEvent(func(e supervisor.Event) { … })
//	err = n.Leave(ctx)                                   // moves its children; Close stops them
//
// A program that enables Config.Exec must call supnode.Guard first in main. To offer the HTTP API,
// serve the handler of package admin.
//
// Every node accepts every request. It validates the request, forwards it to the leader and retries
// across leader changes under an idempotency key, so the request takes effect once.
//
// The packages below this one are implementation details.
package node
