// Command bank transfers money between entities with durable messages. A debit and its credit
// commit together, so no failure of a node or of the caller creates or destroys money.
//
//	go run ./examples/bank dev    start three nodes; then, in another terminal:
//	go run ./examples/bank demo   make random payments and verify the total
//
// Kill the nodes' processes while the demo runs. `go run ./examples/bank children alarms list accounts`
// shows the credits in transit. Set SUPNODE_ADDR to use another cluster.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

var customers = []string{"alice", "bob", "carol", "dave", "erin", "frank"}

func main() {
	if len(os.Args) != 2 || os.Args[1] != "demo" {
		supnode.Main(accounts)
	}
	if err := demo(); err != nil {
		log.Fatal(err)
	}
}

func demo() error {
	c, err := client.New(client.Config{Addrs: []string{cmp.Or(os.Getenv("SUPNODE_ADDR"), "127.0.0.1:8101,127.0.0.1:8102,127.0.0.1:8103")}})
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := open(ctx, c); err != nil {
		return err
	}
	before, err := total(ctx, c)
	if err != nil {
		return err
	}
	fmt.Println("Making payments for 15 seconds. Try killing a node.")
	paid := 0
	for end := time.Now().Add(15 * time.Second); time.Now().Before(end); {
		if payAtRandom(ctx, c) == nil {
			paid++
		}
	}
	after, err := total(ctx, c)
	if err == nil {
		fmt.Printf("The total was %d cents, and is %d cents after %d payments.\n", before, after, paid)
	}
	return err
}

// open starts the bank and deposits 1,000 cents for each customer.
func open(ctx context.Context, c *client.Client) error {
	if _, err := accounts.Ensure(ctx, c); err != nil {
		return err
	}
	for _, id := range customers {
		if _, err := Deposit.Call(ctx, accounts.Ref(c, id), 1000); err != nil {
			return err
		}
	}
	return nil
}

// payAtRandom makes one payment. After an error it happens either completely or not at all.
func payAtRandom(ctx context.Context, c *client.Client) error {
	from, to := customers[rand.N(len(customers))], customers[rand.N(len(customers))]
	_, err := Pay.Call(ctx, accounts.Ref(c, from), Payment{to, 1 + rand.N(100)})
	return err
}

// total waits for the credits in transit, and then adds up the balances.
func total(ctx context.Context, c *client.Client) (cents int, err error) {
	for {
		inTransit, err := c.Alarms(ctx, supervisor.Key{Supervisor: accounts.Supervisor}, false)
		if err != nil {
			return 0, err
		}
		if len(inTransit) == 0 {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}
	for _, id := range customers {
		balance, err := Balance.Call(ctx, accounts.Ref(c, id), struct{}{})
		if err != nil {
			return 0, err
		}
		cents += balance
	}
	return cents, nil
}
