// Package node runs one member of a supnode cluster inside a Go program. Most programs need only
// these names:
//
//   - [StartLocal] starts a cluster of one node from a directory and behaviors.
//   - [Start] starts a [Node] from a [Config], whose [Server] list and [RPCConfig] say how nodes
//     reach each other. [ExecConfig] lets it run commands.
//   - [Node.WaitReady] waits until the node can serve requests, and [Node.Ref] addresses a child.
//   - [Node.OnLifecycleEvent] follows the cluster's events, and [WithIdempotencyKey] makes a request
//     safe to repeat.
//   - [Node.Leave] and [Node.Close] end the node.
//
// This starts a single node, which needs no network:
//
//	n, err := node.StartLocal(ctx, "data", poolWorker)
//
// This starts a member of a cluster, and uses it:
//
//	behaviors := actor.NewRegistry()
//	behaviors.Register(poolWorker)                       // before the node starts
//	n, err := node.Start(ctx, node.Config{
//		Name: "n1", DataDir: "/var/lib/myprog", Servers: servers, // the same list on every node
//		RPC: node.RPCConfig{Listen: "10.0.0.1:7101", TLS: &tls}, Behaviors: behaviors,
//	})
//	err = n.WaitReady(ctx, len(servers))
//	pool, err := supervisor.Ensure(ctx, n, supervisor.Options{Name: "pool", Children: children})
//	stop := n.OnLifecycleEvent(func(e supervisor.Event) { … })
//	err = n.Leave(ctx)                                   // moves its children; Close kills them
//
// A program that enables Config.Exec must call supnode.Guard first in main. To offer the HTTP API,
// serve the handler of package admin.
//
// Every node accepts every request. It validates the request, forwards it to the leader and retries
// across leader changes under an idempotency key, so the request takes effect once.
//
// # Layers
//
// This section is for readers of the source. The prefix of a file's name gives its layer. From the
// bottom up:
//
//	config, types      options and plain types
//	node               the structs Node and server
//	local_             what a node knows without asking the leader; authorization
//	query              computing the answer to a query from the replicated state
//	server_            what only a server does: admitting, proposing and answering requests
//	request_           sending a command or a query to the leader
//	api_, platform_    the exported methods for supervision, and those for deploying apps
//	health_, restart   status, problems and metrics; restarts in place
//	start, recover     wiring, startup and shutdown; offline recovery
//
// A file uses only its own and lower layers, which test/architecture checks. The decisions of
// supervision are made elsewhere, by the state machines in packages fsm, node/internal/leader and
// node/internal/agent. The HTTP API and the CLI reach further methods through internal/api/backend.
package node

// # What a node changes in its process
//
// supnode changes three things that your program shares with it. Your flags, your environment
// variables and Prometheus's default registry stay as they are.
//
//   - A node calls debug.SetCrashOutput to learn which child has crashed the process. That replaces
//     the file that your program has set. If you set yours after the node has started, the node can no
//     longer identify that child, nor can it with GODEBUG=tracebacklabels=0. Crashes always go to stderr.
//   - A library that supnode imports registers /debug/vars on http.DefaultServeMux. That page shows
//     the program's command line and memory statistics, so serve the public from a mux of your own.
//   - Package admin wraps huma.NewErrorWithContext, and passes on the errors of your own huma APIs
//     unchanged. If you replace that function, call its previous value for operations that are not
//     yours.
