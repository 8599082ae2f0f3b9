package sim

import "testing"

// lateExits cuts nodes off and pauses their guardians, while they read the exits of fenced children late. goShare
// is the percentage of actors.
func lateExits(goShare int) func(*Plan) {
	return rough(every{faultPartition: 1200, faultPauseGuardian: 500}, func(p *Plan) {
		p.LateExits, p.GoShare, p.Stubborn = true, goShare, 30
	})
}

func TestLateNodeIsSafeWithoutExiting(t *testing.T) {
	stats, _ := swarm(t, searchSeeds(5, 300), Options{Tune: func(p *Plan) {
		lateExits(0)(p)
		p.Stubborn = 0
	}})
	if stats.Fenced == 0 || stats.Exits > stats.Fenced/4 {
		t.Errorf("%d of %d fences ended the process", stats.Exits, stats.Fenced)
	}
	swarm(t, searchSeeds(5, 300), Options{Tune: lateExits(30)})
}
