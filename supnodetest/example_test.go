package supnodetest_test

import (
	"context"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

// t stands for the parameter of a test, which an example cannot have.
var t *testing.T

func TestExample(current *testing.T) {
	t = current
	Example()
}

// This is the body of a test, which checks that a function moves when its node fails.
func Example() {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		worker := actor.Func("worker", func(ctx context.Context, _ struct{}) error {
			<-ctx.Done()
			return nil
		})
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(worker))
		children := []supervisor.ChildSpec{{ID: "main", Behavior: "worker"}}
		app, err := supervisor.Ensure(t.Context(), c.Client(), supervisor.Options{Name: "app", Children: children})
		if err != nil {
			t.Fatal(err)
		}
		before, err := app.Child(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		c.Kill(before.Node)
		c.Wait("the function runs on another node", func() bool {
			now, _ := app.Child(t.Context(), "main")
			return now.Status == supervisor.StatusRunning && now.Node != before.Node
		})
	})
}
