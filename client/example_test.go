package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// Declare messages and errors in a package that the nodes' program imports too.
var (
	Withdraw     = actor.DefineCall[int, int]("account.withdraw")
	ErrOverdrawn = actor.RegisterError("account.overdrawn", errors.New("insufficient funds"))
)

func Example() {
	c, err := client.New(client.Config{Addrs: []string{"n1:8101", "n2:8101", "n3:8101"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx := context.Background()
	accounts, err := supervisor.Find(ctx, c, "accounts")
	if err != nil {
		log.Fatal(err)
	}
	alice, err := accounts.GetOrStart(ctx, "alice")
	if err != nil {
		log.Fatal(err)
	}
	// With a key of its own, the program can safely repeat the call even after a restart.
	switch balance, err := Withdraw.Call(client.WithIdempotencyKey(ctx, "order-1042"), alice, 30); {
	case errors.Is(err, ErrOverdrawn):
		fmt.Println("declined")
	case err != nil:
		log.Fatal(err)
	default:
		fmt.Println("new balance:", balance)
	}
}

func Example_commands() {
	c, err := client.New(client.Config{Addrs: []string{"n1:8101"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx := context.Background()
	h, err := supervisor.Ensure(ctx, c, supervisor.Options{
		Name: "shop",
		Children: []supervisor.ChildSpec{
			{ID: "visits", Behavior: "counter"},
			{ID: "web", Count: new(3), Port: 8000, Behavior: supervisor.ExecBehavior,
				Args: supervisor.Args(supervisor.ExecArgs{Command: "/opt/app/web", Args: []string{"--port", "${PORT}"}})},
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(h.Scale(ctx, "web", 6))
}
