package sim

import "testing"

var (
	// Each host is asked for 40 starts a second, and can do 20.
	overloadedHosts = rough(nil, func(p *Plan) {
		p.Bulk = bulkPlan{Sets: 30, Cost: 50 * millisecond}
		p.Clients, p.Most, p.Until, p.KeepsLeases = 1, 16, 14*second, true
	})
	// Every grant is late, whatever the load.
	lateGrants = rough(nil, func(p *Plan) {
		p.Bulk = bulkPlan{Sets: 4, Delay: 150 * millisecond}
		p.Clients, p.Most, p.Until, p.KeepsLeases = 1, 64, 15*second, true
	})
)

func TestF3BulkStartEndsAndCostsNoLease(t *testing.T) {
	for name, tune := range map[string]func(*Plan){"overloaded hosts": overloadedHosts, "late grants": lateGrants} {
		t.Run(name, func(t *testing.T) { swarm(t, searchSeeds(1, 10), Options{Tune: tune}) })
	}
}
