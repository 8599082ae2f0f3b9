package sim

import "testing"

func withLineage(l lineagePlan) func(*Plan) {
	return rough(nil, func(p *Plan) {
		p.Lineage, p.Voters, p.Plain, p.Clients, p.Until = l, 1, 1, 1, 16*second
		p.Rules = rules{Reads: 100}
	})
}

func TestAgentRejoinsAfterSecondRestore(t *testing.T) {
	stats, n := swarm(t, searchSeeds(5, 200), Options{Tune: withLineage(restoreTwice)})
	if stats.Recoveries != 2*n || stats.Spawns < 3*n {
		t.Errorf("%d recoveries and %d starts in %d histories", stats.Recoveries, stats.Spawns, n)
	}
}

func TestRebuildStartsNoSecondCopy(t *testing.T) {
	stats, n := swarm(t, searchSeeds(5, 200), Options{Tune: withLineage(rebuildServers)})
	if stats.Spawns < 2*n {
		t.Errorf("%d starts in %d histories, want one in each cluster", stats.Spawns, n)
	}
}
