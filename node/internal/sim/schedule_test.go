package sim

import "testing"

func addSchedules(clocks clockPlan) func(*Plan) {
	return func(p *Plan) {
		p.Clocks, p.Clients, p.GoShare = clocks, 1, min(p.GoShare, 50)
		p.Mixed, p.Every[faultInstall] = false, 0
		if clocks == allClocksJump { // a restore is safe only with correct clocks
			p.Every[faultRestore], p.Every[faultRecover] = 0, 0
		}
	}
}

func TestSchedulesUnderAllFaults(t *testing.T) {
	for name, clocks := range map[string]clockPlan{"one wrong clock": oneWrongClock, "all clocks jump": allClocksJump} {
		t.Run(name, func(t *testing.T) {
			stats, n := swarm(t, searchSeeds(5, 500), Options{Tune: addSchedules(clocks)})
			t.Logf("%d runs, %d of them around a daylight saving change; %d elections", stats.Runs, stats.NightlyRuns, stats.Elections)
			if stats.Runs < 5*n || clocks == allClocksJump && stats.NightlyRuns < n/4 {
				t.Error("too few runs to test the rules")
			}
		})
	}
}

// In this history, a restore loses a child, and a manifest without it is applied before the child's lease has ended.
func TestApplyDoesNotAwaitChildThatRestoreLost(t *testing.T) {
	swarm(t, []uint64{868561453}, Options{Tune: addSchedules(oneWrongClock)})
}

func addFunctions(p *Plan) {
	addSchedules(oneWrongClock)(p)
	p.Functions, p.InitFails, p.Every[faultRestart] = true, 20, second
}

func TestFunctionsUnderAllFaults(t *testing.T) {
	stats, n := swarm(t, searchSeeds(5, 100), Options{Tune: addFunctions})
	if stats.Runs < 5*n || stats.Execs == 0 {
		t.Errorf("%d runs and %d restarts in place are too few to test the rules", stats.Runs, stats.Execs)
	}
}
