package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{invariant: advisedRebalanceMovesAReplica})

func advisedRebalanceMovesAReplica(g *scenario, _ Entry) func(Applied) {
	return func(Applied) {
		for sv := range g.s.supervisors.All() {
			for _, advice := range g.s.appendAdvice(nil, sv) {
				movesItsSet := func(m sup.Move) bool {
					return strings.Contains(advice, " of "+string(m.Supervisor.Sub(g.s.Child(m.Key()).Spec.ReplicaOf))+" run ")
				}
				if !slices.ContainsFunc(g.s.PlanRebalance(MaxMoves), movesItsSet) {
					g.Fatalf("a rebalance would not follow the advice %q", advice)
				}
			}
		}
	}
}

func TestAdviceNamesSetsThatARebalanceWouldSpread(t *testing.T) {
	const spread = `, "count": 3, "selector": "spread"`
	advice := []string{"all 3 replicas of shop/web run on n1; to spread them, run `supnode nodes rebalance`"}
	for name, c := range map[string]struct {
		settings string
		then     *Command
		want     []string
	}{
		"the second node came late": {settings: spread, want: advice},
		"it is being rebalanced":    {settings: spread, then: &Command{Rebalance: &Rebalance{Max: 1}}},
		"the other node is drained": {settings: spread, then: &Command{Drain: &Drain{Node: "n2"}}},
		"there is one replica":      {settings: `, "count": 1, "selector": "spread"`},
		"it has another selector":   {settings: `, "count": 3, "selector": "local_first"`},
		"its replicas cannot move":  {settings: spread + `, "restart": "temporary"`},
	} {
		w := newWorldOf(t, format.Version)
		w.register("n1")
		applyJSON(w, webManifest(c.settings))
		if info, _ := w.s.Info("shop"); info.Advice != nil {
			t.Errorf("%s: a cluster of one node has the advice %q", name, info.Advice)
		}
		w.register("n2")
		if c.then != nil {
			if c.then.Rebalance != nil {
				c.then.Rebalance.Moves = w.s.PlanRebalance(1)
			}
			w.ask(*c.then)
		}
		info, _ := w.s.Info("shop")
		if diff := cmp.Diff(c.want, info.Advice); diff != "" {
			t.Errorf("%s: the advice (-want +got):\n%s", name, diff)
		}
	}
}
