package sim

import "testing"

// addAlarms adds more sleepers than the leader activates at a time, which Most also bounds.
func addAlarms(p *Plan) {
	p.Sleepers, p.Most, p.Clients = 6, 2, 1
	p.Mixed, p.Every[faultInstall] = false, 0
}

func TestAlarmsUnderAllFaults(t *testing.T) {
	o := Options{Tune: addAlarms}
	if *withTrace {
		o.Trace = t.Output()
	}
	stats, n := swarm(t, searchSeeds(3, 300), o)
	t.Logf("%d activations by alarms; %d elections, %d nodes declared down", stats.Wakes, stats.Elections, stats.NodeDowns)
	if stats.Wakes < 6*n {
		t.Error("too few activations to test the rules")
	}
}
