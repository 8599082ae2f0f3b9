// Package supnode keeps Go functions and actors running, on one machine or in a cluster. This program
// supervises one function, and keeps its state in the directory "data":
//
//	package main
//
//	import (
//		"context"
//		"log"
//
//		"github.com/supnode/supnode/actor"
//		"github.com/supnode/supnode/node"
//		"github.com/supnode/supnode/supervisor"
//	)
//
//	func main() {
//		ctx := context.Background()
//		n, err := node.StartLocal(ctx, "data", actor.Func("work", func(ctx context.Context, _ struct{}) error {
//			log.Print("working") // starts again if it returns or panics
//			<-ctx.Done()
//			return nil
//		}))
//		if err != nil {
//			log.Fatal(err)
//		}
//		children := []supervisor.ChildSpec{{ID: "main", Behavior: "work"}}
//		app, err := supervisor.Ensure(ctx, n, supervisor.Options{Name: "app", Children: children})
//		if err != nil {
//			log.Fatal(err)
//		}
//		log.Fatal(app.Wait(ctx))
//	}
//
// For a cluster, this package builds a supnode binary with your behaviors. Most programs need only [Main],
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
// See docs/guides/go-api.md, docs/guides/functions.md and docs/guides/durable-actors.md for guides.
package supnode
