// Command ledger keeps one actor per account. Accounts start on demand, passivate when idle and
// survive node failures with exact balances.
//
//	go run ./examples/ledger dev    start three nodes; then, in another terminal:
//	go run ./examples/ledger demo   run transfers through the typed client and verify the balances
//
// Kill the nodes' processes while the demo runs. At the end it briefly drains one node. Set
// SUPNODE_ADDR to use another cluster.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	random "math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func main() {
	if len(os.Args) != 2 || os.Args[1] != "demo" {
		supnode.Main(accountBehavior(5*time.Second), auditorBehavior())
	}
	addrs := cmp.Or(os.Getenv("SUPNODE_ADDR"), "127.0.0.1:8101,127.0.0.1:8102,127.0.0.1:8103")
	c, err := client.New(client.Config{Addrs: []string{addrs}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	fmt.Println("Running transfers for 15 seconds. Try killing a node.")
	end := time.Now().Add(15 * time.Second)
	balances, err := demo(ctx, c, func() bool { return time.Now().Before(end) })
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("All balances are exact:", balances)
}

// demo runs random transfers while more returns true, drains a node, and then compares the balances
// with its own books.
func demo(ctx context.Context, c *client.Client, more func() bool) (map[supervisor.ChildID]int, error) {
	if err := c.WaitReady(ctx, 1); err != nil {
		return nil, err
	}
	accounts, err := open(ctx, c)
	if err != nil {
		return nil, err
	}
	t := &teller{accounts: accounts, name: rand.Text()}
	ids := []supervisor.ChildID{"alice", "bob", "carol", "dave", "erin", "frank"}
	books := map[supervisor.ChildID]int{}
	for _, id := range ids {
		if books[id], err = t.post(ctx, id, 100); err != nil {
			return nil, err
		}
	}
	for more() {
		from, to, amount := ids[random.N(len(ids))], ids[random.N(len(ids))], 1+random.N(100)
		if err := t.transfer(ctx, from, to, amount); err == nil {
			books[from] -= amount
			books[to] += amount
		} else if !errors.Is(err, ErrInsufficientFunds) || books[from] >= amount {
			return nil, err
		}
	}
	if err := cycleNode(ctx, c); err != nil {
		return nil, err
	}
	for id, want := range books {
		got, err := Balance.Call(ctx, c.Ref(accounts.Name(), id), struct{}{})
		if err != nil {
			return nil, err
		}
		if got != want {
			return nil, fmt.Errorf("%s has a balance of %d, expected %d", id, got, want)
		}
	}
	return books, nil
}

// cycleNode moves the children off a node that is up, and then returns it to service.
func cycleNode(ctx context.Context, c *client.Client) error {
	nodes, err := c.Nodes(ctx)
	i := slices.IndexFunc(nodes, func(n supervisor.NodeInfo) bool { return n.Status == "up" })
	if i < 0 {
		return err
	}
	_, err = c.Drain(ctx, nodes[i].Name)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	return errors.Join(err, c.Undrain(ctx, nodes[i].Name))
}
