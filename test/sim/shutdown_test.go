package sim

import "testing"

// Leaders change and streams break during the shutdown. Afterwards everything must run again (I4).
func TestShutdownKeepsStopOrder(t *testing.T) {
	o := Options{Tune: rough(every{faultElect: 1000, faultBreak: 300}, func(p *Plan) {
		p.Shutdown, p.Plain, p.Clients, p.Stale, p.Until = true, 2, 1, 10, 15*second
		p.Settings.LeaseTTL, p.Rules = 5*second, rules{Reads: 100} // no lease expires, and the client only reads
	})}
	if *withTrace {
		o.Trace = t.Output()
	}
	if stats, n := swarm(t, searchSeeds(5, 300), o); stats.ShutdownStops < 7*n {
		t.Errorf("%d ordered stops in %d shutdowns of 8 children", stats.ShutdownStops, n)
	}
}
