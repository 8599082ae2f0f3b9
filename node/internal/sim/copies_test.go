package sim

import "testing"

// withCopies is a plan in which the machines of agents are cloned.
func withCopies(e every, more func(*Plan)) func(*Plan) {
	return rough(e, func(p *Plan) {
		p.Every[faultCopy], p.Plain, p.Clients = 500*millisecond, 2, 2
		if more != nil {
			more(p)
		}
	})
}

var (
	undisturbedCopies = withCopies(nil, func(p *Plan) { p.KeepsLeases = true })
	copiesAndFaults   = withCopies(every{faultKill: 1500, faultReboot: 3000, faultElect: 1000, faultPartition: 2000, faultRestart: 1500},
		func(p *Plan) { p.Stale = 10 })
	// There are no partitions: a copy that starts while the original is cut off looks like a reboot.
	copiesAndKeep = withCopies(every{faultKill: 1500, faultReboot: 3000, faultElect: 1000}, addKeep)
)

func TestP5CopiesAreRefused(t *testing.T) {
	for _, plan := range []func(*Plan){undisturbedCopies, copiesAndFaults, copiesAndKeep} {
		o := Options{Tune: plan}
		if *withTrace {
			o.Trace = t.Output()
		}
		if stats, n := swarm(t, searchSeeds(2, 60), o); stats.CopiesRefused < n {
			t.Errorf("%d copies were refused in %d histories: too few to test the rule", stats.CopiesRefused, n)
		}
	}
}

// In this history, the leader loses power, and a copy reaches its successor while the original's session times out.
func TestP5CopyOfUnreachableHostCountsAsReboot(t *testing.T) {
	swarm(t, []uint64{201428541}, Options{Tune: copiesAndKeep})
}
