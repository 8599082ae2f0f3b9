package sim

import "testing"

// In a large cluster, agents send digests instead of their children, and retries are slower.
func TestLargeClusterProtocolUnderAllFaults(t *testing.T) {
	largest := func(p *Plan) { p.Stagger = 1000 * millisecond } // the leader limits it to a sixth of the lease
	for name, tune := range map[string]func(*Plan){"fenced": func(*Plan) {}, "keep": addKeep, "largest stagger": largest} {
		t.Run(name, func(t *testing.T) {
			swarm(t, searchSeeds(2, 200), Options{Tune: func(p *Plan) {
				p.Stagger = 50 * millisecond
				tune(p)
				p.Plain = max(p.Plain, 2)
			}})
		})
	}
}
