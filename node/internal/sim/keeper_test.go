package sim

import "testing"

// withCrashes adds frequent crashes beside a keeper to a plan with only commands.
func withCrashes(e every, more func(*Plan)) func(*Plan) {
	return rough(e, func(p *Plan) {
		p.Every[faultCrash], p.GoShare = 300*millisecond, 0
		if more != nil {
			more(p)
		}
	})
}

// replayedOrders repeats the spawn orders of commands that soon exit.
func replayedOrders(p *Plan) { p.Stale, p.Crash = 50, 300*millisecond }

func TestCrashesOfNodes(t *testing.T) {
	for name, tune := range map[string]func(*Plan){
		"under_all_faults": func(p *Plan) { p.Every[faultCrash] = 500 * millisecond },
		"replayed_orders":  withCrashes(nil, replayedOrders),
		"during_restarts":  withCrashes(every{faultRestart: 400, faultPartition: 2000}, nil),
		"during_moves":     withCrashes(every{faultDrain: 700, faultLeave: 2000, faultElect: 1000}, nil),
		"keep_commands":    withCrashingKeep(every{faultCrash: 300, faultPartition: 1500}),
	} {
		t.Run(name, func(t *testing.T) {
			o := Options{Tune: tune}
			if *withTrace {
				o.Trace = t.Output()
			}
			if stats, n := swarm(t, searchSeeds(3, 80), o); stats.Crashes < n || stats.Continued == 0 {
				t.Errorf("%d crashes in %d histories, and %d sessions continued: too few to test the rules", stats.Crashes, n, stats.Continued)
			}
		})
	}
}

func TestKeepCommandsSurviveCrashes(t *testing.T) {
	o := Options{Tune: withCrashes(every{faultRestart: 1000, faultPartition: 1500}, func(p *Plan) {
		p.GoShare, p.Keep = 50, keepPlan{Supervisors: 3, Static: true, Undisturbed: true}
	})}
	if *withTrace {
		o.Trace = t.Output()
	}
	if stats, n := swarm(t, searchSeeds(3, 40), o); stats.Crashes < 5*n || stats.Resumes == 0 {
		t.Errorf("%d crashes in %d histories, and %d resumed commands: too few to test the rules", stats.Crashes, n, stats.Resumes)
	}
}
