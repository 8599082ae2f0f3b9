// Auction runs timed auctions: one entity per lot, which a durable alarm closes.
//
//	go run ./examples/auction dev
//
// Each node's log, such as n1.log, shows the results of the lots that closed there. A test in test/program
// checks the results through node kills and a rolling upgrade from the earlier build in testdata/v0.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
)

var lots = newLots(func(lot string, r Result) {
	fmt.Printf("%s goes to %s for %d euros\n", lot, r.Best.Bidder, r.Best.Euros)
})

func main() {
	behaviors := actor.NewRegistry()
	behaviors.Register(lots)
	supnode.MainWith(supnode.Program{Behaviors: behaviors, Beside: keepSelling})
}

// keepSelling retries sell, since an error from Beside would stop the node.
func keepSelling(ctx context.Context, n *node.Node) error {
	for err := sell(ctx, n); err != nil; err = sell(ctx, n) {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
			fmt.Println("retrying after an error:", err)
		}
	}
	return nil
}

// sell opens a lot for five seconds and bids on it.
func sell(ctx context.Context, n *node.Node) error {
	if _, err := lots.Ensure(ctx, n); err != nil {
		return err
	}
	lot := lots.Ref(n, "lot-of-"+string(n.Name()))
	if _, err := Open.Call(ctx, lot, time.Now().Add(5*time.Second)); err != nil {
		return err
	}
	if _, err := Place.Call(ctx, lot, Bid{"alice", 10}); !errors.Is(err, ErrClosed) {
		return err
	}
	return nil
}
