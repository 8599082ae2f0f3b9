package actor_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

type (
	Task   struct{ ID, Payload string }
	Result struct{ ID, Text string }
	Stats  struct{ Processed, Failed int }
)

// The compiler checks both senders and handlers against these definitions.
var (
	Process  = actor.DefineCall[Task, Result]("pool.process")
	GetStats = actor.DefineCall[struct{}, Stats]("pool.stats")
	Reset    = actor.DefineCast[struct{}]("pool.reset")
)

type PoolArgs struct {
	Prefix string `json:"prefix"`
}

type poolState struct {
	prefix string
	stats  Stats
}

func poolWorker() *actor.Typed[*poolState] {
	worker := actor.New("pool-worker", func(c *actor.Context, args PoolArgs) (*poolState, error) {
		return &poolState{prefix: args.Prefix}, nil
	})
	actor.OnCall(worker, Process, func(c *actor.Context, s *poolState, t Task) (Result, error) {
		if t.Payload == "" {
			s.stats.Failed++
			return Result{}, errors.New("the task is empty")
		}
		s.stats.Processed++
		return Result{t.ID, s.prefix + strings.ToUpper(t.Payload)}, nil
	})
	actor.OnCall(worker, GetStats, func(c *actor.Context, s *poolState, _ struct{}) (Stats, error) { return s.stats, nil })
	actor.OnCast(worker, Reset, func(c *actor.Context, s *poolState, _ struct{}) error { s.stats = Stats{}; return nil })
	actor.OnTerminate(worker, func(c *actor.Context, s *poolState, reason actor.Reason) { s.stats = Stats{} })
	return worker
}

// startPool runs a behavior as the child pool/w1 of a node in a temporary directory.
func startPool(b actor.Behavior, args ...any) (n *node.Node, stop func()) {
	dir, err := os.MkdirTemp("", "supnode-example-")
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	if n, err = node.StartLocal(ctx, dir, b); err != nil {
		log.Fatal(err)
	}
	w1 := supervisor.ChildSpec{ID: "w1", Behavior: b.Name(), Args: supervisor.Args(args...)}
	if _, err := supervisor.Ensure(ctx, n, supervisor.Options{Name: "pool", Children: []supervisor.ChildSpec{w1}}); err != nil {
		log.Fatal(err)
	}
	return n, func() {
		if err := errors.Join(n.Close(), os.RemoveAll(dir)); err != nil {
			log.Print(err)
		}
	}
}

// A behavior with typed handlers.
func Example() {
	n, stop := startPool(poolWorker(), PoolArgs{Prefix: "> "})
	defer stop()

	ctx, ref := context.Background(), n.Ref("pool", "w1")
	res, err := Process.Call(ctx, ref, Task{"t1", "hello"})
	fmt.Println(res.Text, err)
	_, err = Process.Call(ctx, ref, Task{"t2", ""})
	fmt.Println(err)
	stats, _ := GetStats.Call(ctx, ref, struct{}{})
	fmt.Printf("%+v\n", stats)
	fmt.Println(Reset.Cast(ctx, ref, struct{}{}))
	stats, _ = GetStats.Call(ctx, ref, struct{}{})
	fmt.Printf("%+v\n", stats)
	// Output:
	// > HELLO <nil>
	// the task is empty
	// {Processed:1 Failed:1}
	// <nil>
	// {Processed:0 Failed:0}
}

// echo is a plain behavior that accepts every message.
type echo struct{ casts int }

func (e *echo) Init(*actor.Context, actor.Args) error { return nil }

func (e *echo) HandleCall(_ *actor.Context, m actor.Message) (any, error) {
	return fmt.Sprintf("%s %s after %d casts", m.Type(), m.Value, e.casts), nil
}

func (e *echo) HandleCast(*actor.Context, actor.Message) error {
	e.casts++
	return nil
}

func (e *echo) Terminate(*actor.Context, actor.Reason) {}

func ExamplePlain() {
	n, stop := startPool(actor.Plain("echo", func() actor.Server { return &echo{} }))
	defer stop()

	ctx, w1 := context.Background(), supervisor.Key{Supervisor: "pool", Child: "w1"}
	for range 2 {
		raw, err := n.CallChild(ctx, w1, actor.Incoming{Type: "anything", Value: json.RawMessage(`{"a":1}`)}, 0, "")
		fmt.Println(string(raw), err)
		if err := n.CastChild(ctx, w1, actor.Incoming{Type: "more"}, ""); err != nil {
			log.Print(err)
		}
	}
	// Output:
	// "anything {\"a\":1} after 0 casts" <nil>
	// "anything {\"a\":1} after 1 casts" <nil>
}
