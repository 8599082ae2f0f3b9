package supnodetest_test

import (
	"context"
	"errors"
	"testing"

	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

// A name resolves from every node, even after its child moves. An apply reassigns it without a
// restart.
func TestRule_S43_NameResolvesToChild(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(resident()), supnodetest.Agents(1))
		o := pool("w1", "w2")
		o.Children[0].Names = []string{"scheduler"}
		lost := c.Follower()
		o.Children[0].Selector = &supervisor.Selector{Kind: supervisor.SelectNode, Node: lost, Fallback: supervisor.SelectLeastLoaded}
		o.Children[1].Selector = supervisor.OnNode("a1")
		sup, err := supervisor.Start(t.Context(), c.Node(c.Leader()), o)
		if err != nil {
			t.Fatal(err)
		}
		finds := func(name, want string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), supnodetest.Patience) // a call waits for the child's next node
			defer cancel()
			for _, at := range []supervisor.NodeName{c.Leader(), "a1"} {
				ref, err := c.Node(at).Named(t.Context(), name)
				if err != nil {
					t.Fatal(err)
				}
				if got, err := Where.Call(ctx, ref, struct{}{}); got != want || err != nil {
					t.Errorf("%s through %s: %q %v, want %s", name, at, got, err, want)
				}
			}
		}
		finds("scheduler", "w1")
		c.Kill(lost)
		finds("scheduler", "w1")

		n, w2 := c.Node("a1"), c.Node("a1").Ref("pool", "w2")
		if err := n.PutName(t.Context(), "scheduler", w2); !errors.As(err, new(*supervisor.NameTakenError)) {
			t.Errorf("duplicate name: %v", err)
		}
		if err := n.PutName(t.Context(), "a/b", w2); !errors.As(err, new(*supervisor.InvalidSpecError)) {
			t.Errorf("a name with a slash: %v", err)
		}
		before, err := sup.Child(t.Context(), "w2")
		if err != nil {
			t.Fatal(err)
		}
		o.Children[0].Names, o.Children[1].Names = nil, []string{"scheduler", "other"}
		if _, err := sup.Apply(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		finds("scheduler", "w2")
		if after, err := sup.Child(t.Context(), "w2"); err != nil || after.Incarnation != before.Incarnation || len(after.Names) != 2 {
			t.Errorf("%+v %v, it was incarnation %d", after.ChildInfo, err, before.Incarnation)
		}
		if err := n.DeleteName(t.Context(), "scheduler"); err != nil {
			t.Fatal(err)
		}
		if _, err := n.Named(t.Context(), "scheduler"); !errors.As(err, new(*supervisor.NameNotFoundError)) {
			t.Errorf("unknown name: %v", err)
		}
		if all, err := n.Names(t.Context()); err != nil || len(all) != 1 || all[0].Name != "other" || all[0].Node != "a1" {
			t.Errorf("%+v %v", all, err)
		}
	})
}
