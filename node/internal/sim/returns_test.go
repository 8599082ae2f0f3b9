package sim

import "testing"

// withLostZone has three hosts in the zone, of which one is a server. A new leader would forget the wait, so no
// other fault causes an election.
var withLostZone = rough(nil, func(p *Plan) {
	p.Rollouts.Zone, p.Plain, p.Clients, p.Until = true, 3, 1, 60*second
	p.Settings.LeaseTTL, p.Settings.HeartbeatInterval = 3*second, 500*millisecond
})

func TestS59aHostsThatReturnTogetherShareASet(t *testing.T) {
	if stats, n := swarm(t, searchSeeds(3, 100), Options{Tune: withLostZone}); stats.Rollouts < n {
		t.Errorf("%d outages in %d histories: too few to test the rule", stats.Rollouts, n)
	}
}
