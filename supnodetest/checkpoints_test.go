package supnodetest_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

func TestEnsureKeepsTheDataOfAStoppedSupervisor(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := supnodetest.Start(t, 1, supnodetest.Behaviors(oldWallet()))
		for _, o := range []supervisor.Options{
			{Name: "keys", Strategy: supervisor.SimpleOneForOne, ChildTemplate: &supervisor.ChildSpec{Behavior: "wallet"}},
			{Name: "declared", Children: []supervisor.ChildSpec{{ID: "a", Behavior: "wallet"}}},
			{Name: "temporary", Children: []supervisor.ChildSpec{{ID: "a", Behavior: "wallet"}, {ID: "job", Behavior: "wallet", Restart: supervisor.Temporary}}},
		} {
			for i, at := range []supervisor.Cluster{c.Node("n1"), c.Node("n1"), c.Client(), struct{ supervisor.Cluster }{c.Client()}} {
				h, err := supervisor.Ensure(timeoutContext(t), at, o)
				if err != nil {
					t.Fatal(o.Name, err)
				}
				wantBalance(t, timeoutContext(t), at.Ref(o.Name, "a").OrStart(), 1, i+1)
				if _, err := h.Child(timeoutContext(t), "job"); o.Name == "temporary" && err != nil {
					t.Error(err)
				}
				if err := h.Stop(timeoutContext(t), "maintenance"); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

func TestEnsureGivesAStoppedSupervisorItsManifest(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := supnodetest.Start(t, 1, supnodetest.Behaviors(oldWallet()))
		type children = []supervisor.ChildSpec
		ensure := func(at supervisor.Cluster, specs children) *supervisor.Handle {
			t.Helper()
			h, err := supervisor.Ensure(timeoutContext(t), at, supervisor.Options{Name: "app", Children: specs})
			check(t, err)
			return h
		}
		tree := func(id supervisor.ChildID) supervisor.ChildSpec {
			return supervisor.ChildSpec{ID: "sub", Supervisor: &supervisor.Spec{Children: children{{ID: id, Behavior: "wallet"}}}}
		}
		n := c.Node("n1")
		first := children{
			{ID: "set", Behavior: "wallet", Count: new(2)}, {ID: "single", Behavior: "wallet"},
			{ID: "job", Behavior: "wallet", Restart: supervisor.Temporary}, tree("a"),
		}
		h := ensure(n, first)

		// A dynamic child is data, even without a checkpoint.
		check(t, errorOf(h.StartChild(timeoutContext(t), supervisor.ChildSpec{ID: "dynamic", Behavior: "wallet"})))
		check(t, h.Stop(timeoutContext(t), ""))
		ensure(n, first)
		saved := []supervisor.Ref{n.Ref("app", "set.2"), n.Ref("app", "single"), n.Ref("app", "job"), n.Ref("app/sub", "a"), n.Ref("app", "dynamic")}
		for _, ref := range saved {
			wantBalance(t, timeoutContext(t), ref, 5, 5)
		}
		check(t, h.Stop(timeoutContext(t), ""))

		ensure(c.Client(), children{{ID: "set", Behavior: "wallet", Count: new(1)}, {ID: "single", Behavior: "wallet", PerNode: true}, tree("b")})
		wantBalance(t, timeoutContext(t), n.Ref("app/sub", "b"), 0, 0)
		wantBalance(t, timeoutContext(t), n.Ref("app", "dynamic"), 0, 5)
		for _, id := range []supervisor.ChildID{"set.2", "job"} {
			if _, err := h.Child(timeoutContext(t), id); !errors.As(err, new(*supervisor.ChildNotFoundError)) {
				t.Errorf("the omitted child %s: %v", id, err)
			}
		}
		check(t, h.Stop(timeoutContext(t), ""))

		ensure(n, first)
		for _, ref := range saved {
			wantBalance(t, timeoutContext(t), ref, 0, 5)
		}
	})
}

func TestEnsureKeepsRefusingOptionsThatConflictWithTheData(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		n := supnodetest.Start(t, 1, supnodetest.Behaviors(oldWallet())).Node("n1")
		h, err := supervisor.Ensure(timeoutContext(t), n, supervisor.Options{Name: "app"})
		check(t, err)
		check(t, errorOf(h.StartChild(timeoutContext(t), supervisor.ChildSpec{ID: "a", Behavior: "wallet", Names: []string{"bank"}})))
		wantBalance(t, timeoutContext(t), n.Ref("app", "a"), 5, 5)
		check(t, h.Stop(timeoutContext(t), ""))
		for _, o := range slices.Repeat([]supervisor.Options{
			{Name: "app", Children: []supervisor.ChildSpec{{ID: "b", Behavior: "wallet", Names: []string{"bank"}}}},
			{Name: "app", Strategy: supervisor.SimpleOneForOne, ChildTemplate: &supervisor.ChildSpec{Behavior: "wallet"}},
		}, 2) {
			if _, err := supervisor.Ensure(timeoutContext(t), n, o); !errors.As(err, new(*supervisor.InvalidSpecError)) {
				t.Errorf("strategy %q: %v", o.Strategy, err)
			}
		}
		check(t, errorOf(supervisor.Ensure(timeoutContext(t), n, supervisor.Options{Name: "app", Strategy: supervisor.OneForAll})))
		wantBalance(t, timeoutContext(t), n.Ref("app", "a"), 0, 5)
	})
}

func TestNearlyFullCheckpointIsAProblem(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		b := wallet(func(s *euros, kib int) int { s.Owner = strings.Repeat("x", kib<<10); return 0 })
		n := supnodetest.Start(t, 1, supnodetest.Behaviors(b)).Node("n1")
		startWallet(t, n, "n1")
		for _, kib := range []int{50, 52, 1} {
			wantBalance(t, timeoutContext(t), n.Ref("app", "a"), kib, 0)
			problems, err := n.Problems(timeoutContext(t))
			found := slices.ContainsFunc(problems, func(p node.NodeProblem) bool {
				return p.Kind == "checkpoint_quota" && p.Supervisor == "app" && strings.Contains(p.Detail, "app/a")
			})
			if err != nil || found != (kib == 52) {
				t.Errorf("with %d KiB: %v, %v", kib, problems, err)
			}
		}
	})
}
