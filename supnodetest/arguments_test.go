package supnodetest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

type (
	oldArgs struct{ Topic, Unused string }
	newArgs struct{ Topic string }
)

func idleFunc[A any](name string) actor.Behavior {
	return actor.Func(name, func(ctx context.Context, _ A) error {
		<-ctx.Done()
		return nil
	})
}

func consumers[A any]() []actor.Behavior {
	return []actor.Behavior{idleFunc[A]("consumer"), idleFunc[struct{}]("other")}
}

// install restarts nodes with a program whose consumer takes an A.
func install[A any](t *testing.T, c *supnodetest.Cluster, names ...supervisor.NodeName) {
	for _, name := range names {
		check(t, c.Node(name).Leave(t.Context()))
		c.Change(name, func(cfg *node.Config) {
			cfg.Behaviors = actor.NewRegistry()
			cfg.Behaviors.Register(consumers[A]()...)
		})
		c.Join(name)
	}
}

// consumerTree returns a tree that allows no crash, with one level for each strategy, and the name of the
// innermost supervisor.
func consumerTree(strategies []supervisor.Strategy, args any) (o supervisor.Options, inner supervisor.Name) {
	last := supervisor.ChildSpec{ID: "orders", Behavior: "consumer", Count: new(2), Args: supervisor.Args(args)}
	for _, strategy := range slices.Backward(strategies) {
		o = supervisor.Options{Strategy: strategy, Intensity: supervisor.NoRestarts,
			Children: []supervisor.ChildSpec{{ID: "other", Behavior: "other"}, last}}
		last = supervisor.ChildSpec{ID: "sub", Supervisor: new(o)}
	}
	o.Name = "app"
	return o, supervisor.Name("app" + strings.Repeat("/sub", len(strategies)-1))
}

func awaitStatus(t *testing.T, c *supnodetest.Cluster, of supervisor.Name, id supervisor.ChildID, want supervisor.Status) {
	t.Helper()
	c.Wait(fmt.Sprint(of.Sub(id), " is ", want), func() bool {
		child, _ := c.Node("n1").Child(t.Context(), supervisor.Key{Supervisor: of, Child: id})
		return child.Status == want
	})
}

func wantRefusedField(t *testing.T, err error, field string) {
	t.Helper()
	expect.Error(t, err, field)
	if text := err.Error(); strings.Contains(text, "wait") || strings.Contains(text, "retried") {
		t.Errorf("the error promises a wait: %v", err)
	}
}

func TestChildWaitsForProgramThatDecodesItsArguments(t *testing.T) {
	const one, all, rest = supervisor.OneForOne, supervisor.OneForAll, supervisor.RestForOne
	for i, strategies := range [][]supervisor.Strategy{{one, one}, {one}, {all}, {one, rest}, {all, one}, {rest, one, all}} {
		t.Run(fmt.Sprint(strategies), func(t *testing.T) {
			if i > 0 {
				machine.SkipUnlessIntegration(t)
			}
			supnodetest.VirtualTime(t, func(t *testing.T) {
				c := supnodetest.Start(t, 1, supnodetest.Behaviors(consumers[oldArgs]()...))
				ctx := within(t, 5*time.Minute)
				stored, inner := consumerTree(strategies, oldArgs{})
				app, err := supervisor.Ensure(ctx, c.Client(), stored)
				check(t, err)
				wantWaiting := func() {
					t.Helper()
					time.Sleep(5 * time.Second) // several retries
					awaitStatus(t, c, inner, "orders.1", supervisor.StatusBackoff)
					awaitStatus(t, c, inner, "other", supervisor.StatusRunning)
				}
				for _, remedy := range []string{"previous binary", "apply"} {
					install[newArgs](t, c, "n1")
					wantWaiting()
					if inner != "app" {
						_, _ = app.RestartChild(ctx, "sub") // a group reports the child that it waits for
						wantWaiting()
					}
					wrong, _ := consumerTree(strategies, map[string]int{"Typo": 1})
					wantRefusedField(t, errorOf(app.Apply(ctx, wrong)), "Typo")
					wantWaiting()
					if remedy == "apply" {
						fixed, _ := consumerTree(strategies, newArgs{})
						check(t, errorOf(app.Apply(ctx, fixed)))
					} else {
						install[oldArgs](t, c, "n1")
					}
					awaitStatus(t, c, inner, "orders.1", supervisor.StatusRunning)
					awaitStatus(t, c, inner, "orders.2", supervisor.StatusRunning)
				}
			})
		})
	}
}

func TestFirstStartNeedsOneNodeThatDecodesItsArguments(t *testing.T) {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(consumers[newArgs]()...))
		ctx, n := timeoutContext(t), c.Node("n1")
		o, _ := consumerTree([]supervisor.Strategy{supervisor.OneForOne, supervisor.OneForOne}, oldArgs{})
		wantRefusedField(t, errorOf(supervisor.Ensure(ctx, n, o)), "Unused")

		keys, err := supervisor.Ensure(ctx, n, supervisor.Options{
			Name: "keys", Strategy: supervisor.SimpleOneForOne, ChildTemplate: &supervisor.ChildSpec{Behavior: "consumer"},
		})
		check(t, err)
		wantRefusedField(t, errorOf(keys.GetOrStart(ctx, "alice", oldArgs{})), "Unused")
		wantRefusedField(t, errorOf(keys.StartChildArgs(ctx, map[string]int{"Topic": 1})), "Topic")
		if left, err := keys.Children(ctx); err != nil || len(left) > 0 {
			t.Errorf("the failed starts left %v: %v", left, err)
		}

		install[oldArgs](t, c, "n3")
		check(t, errorOf(supervisor.Ensure(ctx, n, o)))
	})
}
