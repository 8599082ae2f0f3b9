// Package supnode builds a supnode binary that can run your Go actors. Most programs need only [Main],
// or [MainWith] and a [Program] to add selectors or code that runs with each node.
//
//	func main() { supnode.Main(poolWorker, scheduler) }
//
// The program has the same commands as the stock binary: run "myprog start --config n1.yaml" on
// each host, or "myprog dev" for a local three-node cluster. Manifests refer to behaviors by name:
//
//	{"name": "pool", "children": [{"id": "w1", "behavior": "pool-worker"}]}
//
// Applications also use these packages:
//
//   - actor defines behaviors and messages.
//   - supervisor starts and manages supervisors.
//   - node embeds a node without the command line.
//   - client connects to a cluster without joining it.
//   - supnodetest runs a cluster inside a test.
//
// See docs/guides/go-api.md and docs/guides/durable-actors.md for guides.
package supnode
