package sim

import "testing"

// withRestarts adds frequent restarts in place to a plan.
func withRestarts(e every, more func(*Plan)) func(*Plan) {
	return rough(e, func(p *Plan) {
		p.Every[faultRestart], p.Clients, p.Until = 400*millisecond, 2, 10*second
		if more != nil {
			more(p)
		}
	})
}

// slowRestarts is a plan without faults, in which every restart takes longer than a lease.
func slowRestarts(servers int) func(*Plan) {
	return withRestarts(nil, func(p *Plan) { p.Voters, p.Plain, p.KeepsLeases = servers, 2, true })
}

// cutOffAgents restarts agents that lose the leader for about as long as an extension.
func cutOffAgents(p *Plan) { p.Plain, p.Edge, p.GoShare, p.Long = 3, true, 0, 3*second }

func TestRestartsInPlaceCostNoLease(t *testing.T) {
	for _, servers := range []int{1, 3} {
		o := Options{Tune: slowRestarts(servers)}
		if *withTrace {
			o.Trace = t.Output()
		}
		if stats, n := swarm(t, searchSeeds(3, 30), o); stats.Execs < 2*n {
			t.Errorf("%d restarts in %d histories: too few to test the rules", stats.Execs, n)
		}
	}
}

func TestRestartsInPlaceUnderAllFaults(t *testing.T) {
	o := Options{Tune: func(p *Plan) { p.Every[faultRestart] = 400 * millisecond }}
	if *withTrace {
		o.Trace = t.Output()
	}
	if stats, n := swarm(t, searchSeeds(5, 80), o); stats.Execs < n {
		t.Errorf("%d restarts in %d histories: too few to test the rules", stats.Execs, n)
	}
}
