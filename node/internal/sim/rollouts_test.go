package sim

import "testing"

func addRollouts(p *Plan) {
	p.Rollouts.Services, p.Clients, p.GoShare = 2, 1, min(p.GoShare, 50)
	p.Mixed, p.Every[faultInstall] = false, 0
}

// withRollouts is a plan that checks the disruption budget.
func withRollouts(e every) func(*Plan) {
	return rough(e, func(p *Plan) {
		addRollouts(p)
		p.Plain, p.Rollouts.Budget = 2, true
	})
}

// withMovingReplicas has slow commits, so that elections discard proposed moves.
func withMovingReplicas(p *Plan) {
	withRollouts(every{faultDrain: 300, faultRebalance: 500, faultElect: 400})(p)
	p.Rollouts.Static, p.Rollouts.Services, p.Commit, p.Belief = true, 4, 100*millisecond, second
}

// withPair changes a set of two while the host of one replica is cut off.
var withPair = rough(every{faultElect: 1500}, func(p *Plan) { p.Rollouts.Pair, p.Clients, p.Plain, p.Until = true, 1, 1, 12*second })

// withProjects corrects the starts of Compose projects while leaders change and streams break.
var withProjects = rough(every{faultElect: 700, faultBreak: 700}, func(p *Plan) {
	p.Rollouts.Projects, p.Clients, p.Stale, p.AtCommit = true, 1, 10, 4
	p.Settings.LeaseTTL, p.Rules = 10*second, rules{Reads: 100}
})

func addPerNode(p *Plan) {
	p.PerNode, p.Clients, p.GoShare = true, 1, min(p.GoShare, 50)
	p.Mixed, p.Every[faultInstall] = false, 0
}

// withChangingHosts has a per-node set on hosts that are lost, removed, drained and added.
var withChangingHosts = rough(every{faultReboot: 1500, faultForget: 300, faultDrain: 1500, faultLeave: 3000}, func(p *Plan) {
	addPerNode(p)
	p.Plain = 3
})

func TestRollouts(t *testing.T) {
	for name, tune := range map[string]func(*Plan){
		"progress under all faults": addRollouts,
		"Compose projects":          withProjects,
		"last replica":              withPair,
		"budget under moves":        withMovingReplicas,
		"budget under faults":       withRollouts(every{faultDrain: 1000, faultRebalance: 1500, faultElect: 1000, faultBreak: 700, faultKill: 4000}),
		"leader lost at every step": func(p *Plan) {
			withRollouts(every{faultDrain: 2000})(p)
			p.Rollouts.LoseLeader, p.Settings.LeaseTTL = true, 3*second
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := Options{Tune: tune}
			if *withTrace {
				o.Trace = t.Output()
			}
			stats, n := swarm(t, searchSeeds(1, 100), o)
			t.Logf("%d rollouts, %d checked stops, %d elections", stats.Rollouts, stats.Turns, stats.Faults[faultElect])
			if stats.Rollouts < n {
				t.Error("too little happened to test the rules")
			}
		})
	}
}

func TestPerNodeSets(t *testing.T) {
	for name, tune := range map[string]func(*Plan){"all faults": addPerNode, "changing hosts": withChangingHosts} {
		t.Run(name, func(t *testing.T) {
			if stats, n := swarm(t, searchSeeds(1, 40), Options{Tune: tune}); stats.Rollouts < n {
				t.Error("too little happened to test the rules")
			}
		})
	}
}
