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
	c := supnodetest.Start(t, 1, supnodetest.Behaviors(oldWallet()))
	for _, o := range []supervisor.Options{
		{Name: "keys", Strategy: supervisor.SimpleOneForOne, ChildTemplate: &supervisor.ChildSpec{Behavior: "wallet"}},
		{Name: "declared", Children: []supervisor.ChildSpec{{ID: "a", Behavior: "wallet"}}},
		{Name: "temporary", Children: []supervisor.ChildSpec{{ID: "a", Behavior: "wallet"}, {ID: "job", Behavior: "wallet", Restart: supervisor.Temporary}}},
	} {
		for i, at := range []supervisor.Cluster{c.Node("n1"), c.Node("n1"), c.Client()} {
			h, err := supervisor.Ensure(patient(t), at, o)
			if err != nil {
				t.Fatal(o.Name, err)
			}
			wantBalance(t, patient(t), at.Ref(o.Name, "a").OrStart(), 1, i+1)
			if _, err := h.Child(patient(t), "job"); o.Name == "temporary" && err != nil {
				t.Error(err)
			}
			if err := h.Stop(patient(t), "maintenance"); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := supervisor.Ensure(patient(t), struct{ supervisor.Cluster }{c.Client()}, o); err == nil {
			t.Error("Ensure replaced a supervisor that it could not resume")
		}
	}
}

func TestEnsureGivesAStoppedSupervisorItsManifest(t *testing.T) {
	t.Parallel()
	c := supnodetest.Start(t, 1, supnodetest.Behaviors(oldWallet()))
	type children = []supervisor.ChildSpec
	ensure := func(at supervisor.Cluster, specs children) *supervisor.Handle {
		t.Helper()
		h, err := supervisor.Ensure(patient(t), at, supervisor.Options{Name: "app", Children: specs})
		check(t, err)
		return h
	}
	tree := func(id supervisor.ChildID) supervisor.ChildSpec {
		return supervisor.ChildSpec{ID: "sub", Supervisor: &supervisor.Spec{Children: children{{ID: id, Behavior: "wallet"}}}}
	}
	n := c.Node("n1")
	check(t, ensure(n, children{{ID: "gone", Behavior: "wallet", Count: new(2)}, {ID: "each", Behavior: "wallet", PerNode: true}}).Stop(patient(t), ""))

	// Without data, it is replaced, even through a wrapper that cannot resume it.
	h := ensure(struct{ supervisor.Cluster }{c.Client()}, children{
		{ID: "set", Behavior: "wallet", Count: new(2)}, {ID: "single", Behavior: "wallet"}, {ID: "omitted", Behavior: "wallet"}, tree("a"),
	})
	if _, err := h.Child(patient(t), "gone.1"); err == nil {
		t.Error("a child of the previous manifest is back")
	}

	// A dynamic child is data, even without a checkpoint.
	check(t, errorOf(h.StartChild(patient(t), supervisor.ChildSpec{ID: "dynamic", Behavior: "wallet"})))
	check(t, h.Stop(patient(t), ""))
	ensure(n, nil)
	saved := []supervisor.Ref{n.Ref("app", "set.2"), n.Ref("app", "single"), n.Ref("app", "omitted"), n.Ref("app/sub", "a"), n.Ref("app", "dynamic")}
	for _, ref := range saved {
		wantBalance(t, patient(t), ref, 5, 5)
	}
	check(t, h.Stop(patient(t), ""))

	ensure(c.Client(), children{
		{ID: "set", Behavior: "wallet", Count: new(1), Restart: supervisor.Transient}, {ID: "single", Behavior: "wallet", Count: new(1)},
		tree("b"), {ID: "jobs", Behavior: "wallet", Count: new(2), Restart: supervisor.Temporary},
	})
	for _, ref := range saved {
		wantBalance(t, patient(t), ref, 0, 5)
	}
	wantBalance(t, patient(t), n.Ref("app", "jobs.2"), 0, 0)
	wantBalance(t, patient(t), n.Ref("app/sub", "b"), 0, 0)
	if got, err := h.Child(patient(t), "set.1"); got.Restart != supervisor.Transient {
		t.Errorf("a changed child is %s: %v", got.Restart, err)
	}
}

func TestEnsureKeepsRefusingOptionsThatConflictWithTheData(t *testing.T) {
	t.Parallel()
	n := supnodetest.Start(t, 1, supnodetest.Behaviors(oldWallet())).Node("n1")
	options := func(id supervisor.ChildID, s supervisor.Strategy) supervisor.Options {
		return supervisor.Options{Name: "app", Strategy: s, Children: []supervisor.ChildSpec{{ID: id, Behavior: "wallet", Names: []string{"bank"}}}}
	}
	h, err := supervisor.Ensure(patient(t), n, options("a", ""))
	check(t, err)
	wantBalance(t, patient(t), n.Ref("app", "a"), 5, 5)
	check(t, h.Stop(patient(t), ""))
	for _, o := range slices.Repeat([]supervisor.Options{options("renamed", ""), options("a", supervisor.OneForAll)}, 2) {
		if _, err := supervisor.Ensure(patient(t), n, o); !errors.As(err, new(*supervisor.InvalidSpecError)) {
			t.Errorf("child %s, strategy %q: %v", o.Children[0].ID, o.Strategy, err)
		}
	}
	check(t, errorOf(supervisor.Ensure(patient(t), n, options("a", ""))))
	wantBalance(t, patient(t), n.Ref("app", "a"), 0, 5)
}

func TestNearlyFullCheckpointIsAProblem(t *testing.T) {
	t.Parallel()
	b := wallet(func(s *euros, kib int) int { s.Owner = strings.Repeat("x", kib<<10); return 0 })
	n := supnodetest.Start(t, 1, supnodetest.Behaviors(b)).Node("n1")
	startWallet(t, n, "n1")
	for _, kib := range []int{50, 52, 1} {
		wantBalance(t, patient(t), n.Ref("app", "a"), kib, 0)
		problems, err := n.Problems(patient(t))
		found := slices.ContainsFunc(problems, func(p node.NodeProblem) bool {
			return p.Kind == "checkpoint_quota" && p.Supervisor == "app" && strings.Contains(p.Detail, "app/a")
		})
		if err != nil || found != (kib == 52) {
			t.Errorf("with %d KiB: %v, %v", kib, problems, err)
		}
	}
}
