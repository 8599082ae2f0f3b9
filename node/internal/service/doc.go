// Package service is the contract between a node and its features, such as secrets and volumes.
//
// A service is constructed with a [Host] and returns [Hooks], which node/start_services.go lists. The node
// constructs every service before it can become a server, so a constructor must not start goroutines,
// register methods or call the cluster. An agent can become a server at run time, and the reverse, so a
// service must not keep a [Server].
//
// Every method between nodes is registered through this package, with an [Access] that says who may
// call it.
//
// # Add a service
//
// A feature that calls the leader, runs in the background or adds a step to requests is a service: one
// package under node/internal and one entry in a list. greeter in node/start_services_test.go is a
// complete example, and node/internal/platform/secrets is a small real one.
//
//  1. Write a constructor that takes a *service.Host and the service's own settings. It runs before
//     the node has joined the cluster, so it must not start goroutines or call other nodes.
//
//  2. Return the hooks that the service needs from a method Hooks:
//
//     - Serve: Register methods.
//     - Run: Run a loop on every node, with or without a leader.
//     - Lead: Run a loop while the node leads.
//     - Prepare, Answer: Complete, refuse or answer a client's request on the leader.
//     - Around: Delay the reply to a request until it has taken effect on the nodes.
//     - Blocks: Delay a change of the servers.
//     - Problems, Metrics: Find faults of a kind in internal/health (a loop calls health.Report
//     instead); export metrics.
//     - Close: Clean up after the node's children have ended.
//
//  3. Give each method between nodes an Access: Role, StrictRole, ServersOnly, NamedNode, AnyMember or
//     Custom. Use service.Handle for a method of a particular node, and a LeaderMethod for one that
//     follows the leader:
//
//     s.list = service.NewLeaderMethod(h, "volume.list", service.Role(sup.RoleViewer), handler)
//     s.list.Serve()                  // in the Serve hook
//     list, err := s.list.Call(ctx, q) // on any node
//
//     To transfer much data, reply with a ticket from Host.IssueTicket, with which the caller opens a
//     stream.
//
//  4. Give the service a field in services (node/node_services.go). Construct it in openServices
//     (node/start_services.go) and add its hooks to the list there. Put its exported methods of Node
//     in an api_ or platform_ file (node/doc.go lists the layers), and its package into layers
//     (test/architecture/imports_test.go).
//
//  5. If it reads the state on the leader with Server.View, list it in replicaReaders
//     (test/architecture/replica_test.go). Code that runs on other nodes must use Host.View.
//
//  6. Run "go test ./node -run TestMethodsAndTheirAccess -update", and review the new rules. Then
//     regenerate the derived files.
package service
