// Command counter counts its runs in the directory "data". It exits if its supervisor gives up.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

var Add = actor.DefineCall[int, int]("add")

func main() {
	counter := actor.New("counter", func(c *actor.Context, _ struct{}) (*int, error) {
		count := new(int)
		c.Restored(count) // from the last checkpoint, if there is one
		return count, nil
	})
	actor.OnCall(counter, Add, func(c *actor.Context, count *int, by int) (int, error) {
		*count += by
		return *count, c.Checkpoint(count)
	})
	ctx := context.Background()
	n, err := node.StartLocal(ctx, "data", counter)
	if err != nil {
		log.Fatal(err)
	}
	children := []supervisor.ChildSpec{{ID: "runs", Behavior: "counter"}}
	app, err := supervisor.Ensure(ctx, n, supervisor.Options{Name: "app", Children: children})
	if err != nil {
		log.Fatal(err)
	}
	runs, err := Add.Call(ctx, n.Ref("app", "runs"), 1)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("run", runs)
	log.Fatal(app.Wait(ctx)) // returns if the supervisor gives up
}
