package supnodetest_test

import (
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
