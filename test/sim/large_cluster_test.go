package sim

import (
	"testing"
	"time"
)

// In a large cluster, agents send digests instead of their children, and retries are slower.
func TestLargeClusterProtocolUnderAllFaults(t *testing.T) {
	for name, tune := range map[string]func(*Plan){"fenced": func(*Plan) {}, "keep": addKeep} {
		t.Run(name, func(t *testing.T) {
			swarm(t, keepSeeds(budget(2, 200)), Options{Tune: func(p *Plan) {
				tune(p)
				p.Plain, p.Stagger = max(p.Plain, 2), 50*millisecond
			}}, time.Time{})
		})
	}
}
