package sim

import "testing"

func withCutLinks(p *Plan) {
	p.Relay, p.CutLinks, p.Plain, p.Settings.FastFailover = true, true, 2, "loopback"
	p.GoShare, p.Stubborn, p.Long, p.Clients = 100, 90, 2*second, 2
}

// slowCutLinks uses the default lease and round trips of up to 120 ms.
var slowCutLinks = rough(nil, func(p *Plan) {
	withCutLinks(p)
	p.Settings.LeaseTTL, p.Settings.HeartbeatInterval = 3*second, 500*millisecond
	p.Delay, p.Commit, p.Until, p.Clients = 60*millisecond, 120*millisecond, 30*second, 0
})

func TestCutLinkCostsNoLease(t *testing.T) {
	seeds := searchSeeds(5, 500)
	if stats, _ := swarm(t, seeds, Options{Tune: slowCutLinks}); stats.Relayed < len(seeds) {
		t.Errorf("only %d relayed streams in %d histories", stats.Relayed, len(seeds))
	}
}
