package sim

import "testing"

func addKeep(p *Plan) {
	p.Keep.Supervisors, p.Clients, p.GoShare = 4, 1, min(p.GoShare, 50)
	p.Mixed, p.Every[faultInstall] = false, 0
}

// withKeep is a plan with keep commands on agents that are cut off for longer than their lease.
func withKeep(e every) func(*Plan) {
	return rough(e, func(p *Plan) {
		addKeep(p)
		p.Plain, p.Edge, p.Long = 3, true, 3500*millisecond
	})
}

// withCrashingKeep lets commands exit on their own, and has no operator whose changes would hide a
// stuck slot.
func withCrashingKeep(e every) func(*Plan) {
	return func(p *Plan) {
		withKeep(e)(p)
		p.Keep, p.Crash, p.Long, p.Delay = keepPlan{Supervisors: 8, Static: true}, 2*second, 2*second, 20*millisecond
	}
}

var keepPartitions = every{faultPartition: 2000}

func TestKeepUnderAllFaults(t *testing.T) {
	o := Options{Tune: addKeep}
	if *withTrace {
		o.Trace = t.Output()
	}
	stats, _ := swarm(t, searchSeeds(20, 1000), o)
	t.Logf("%d resumes, %d abandons, %d releases", stats.Resumes, stats.Abandons, stats.Releases)
	if min(stats.Resumes, stats.Abandons, stats.Releases) == 0 {
		t.Error("too little happened to test the rules")
	}
}

func TestOutagesDoNotDisturbKeepCommands(t *testing.T) {
	outages := rough(every{faultPartition: 1500, faultElect: 2000, faultBreak: 700, faultPause: 3000}, func(p *Plan) {
		addKeep(p)
		p.Keep.Static, p.Keep.Undisturbed, p.GoShare, p.Stale = true, true, 0, 10
	})
	if stats, n := swarm(t, searchSeeds(5, 200), Options{Tune: outages}); stats.Resumes < n {
		t.Errorf("%d resumed sessions in %d histories: too few to test the rule", stats.Resumes, n)
	}
}

// In this history, a failed apply restores a removed child, which must still stop after a later sibling (S50).
func TestStopAfterFailedRename(t *testing.T) {
	swarm(t, []uint64{201429490}, Options{Tune: addKeep})
}

// In this history, the cluster is recovered while a stopped supervisor starts again. That start fails, so the record
// of the earlier run returns with its count of restarts.
func TestRestartsOfAnEarlierRunAreNotCountedAgainAfterARecovery(t *testing.T) {
	if r := Run(553525982, Options{Tune: addKeep}); r.Violation != nil {
		t.Error(r.Violation)
	}
}
