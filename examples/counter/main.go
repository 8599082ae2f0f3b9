// Command counter counts its runs in the directory "data". It exits if its supervisor gives up.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/entity"
	"github.com/supnode/supnode/node"
)

var Add = actor.DefineCall[int, int]("add")

func main() {
	counters := entity.New[int]("counters")
	counters.OnCall(Add, func(tx *entity.Tx[int], by int) (int, error) {
		tx.State += by // saved before the caller gets the reply
		return tx.State, nil
	})
	ctx := context.Background()
	n, err := node.StartLocal(ctx, "data", counters)
	if err != nil {
		log.Fatal(err)
	}
	app, err := counters.Ensure(ctx, n)
	if err != nil {
		log.Fatal(err)
	}
	runs, err := Add.Call(ctx, counters.Ref(n, "runs"), 1)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("run", runs)
	log.Fatal(app.Wait(ctx)) // returns if the supervisor gives up
}
