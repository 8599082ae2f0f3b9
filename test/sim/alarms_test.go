package sim

import (
	"testing"
	"time"
)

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
	stats, _, n := swarm(t, keepSeeds(budget(3, 300)), o, time.Time{})
	t.Logf("%d activations by alarms; %d elections, %d nodes declared down", stats.Wakes, stats.Elections, stats.NodeDowns)
	if stats.Wakes < 6*n {
		t.Error("too few activations to test the rules")
	}
}
