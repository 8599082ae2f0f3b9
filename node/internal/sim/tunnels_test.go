package sim

import "testing"

// withTunnels fails the tunnels of followers and of leaders, whose successors probe nodes that have never
// greeted them.
var withTunnels = rough(every{faultPartition: 600, faultElect: 1500, faultRestart: 1500}, func(p *Plan) {
	p.Tunnels, p.Plain, p.Settings.FastFailover = true, 1, "loopback"
})

func TestP2FailedTunnelProvesNoDeath(t *testing.T) {
	swarm(t, searchSeeds(3, 60), Options{Tune: withTunnels})
}
