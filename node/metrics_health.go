package node

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// maxSupervisorSeries bounds the values of the supervisor label.
const maxSupervisorSeries = 500

var (
	descSupervisorChildren = describe("supervisor_children",
		"Workers in a top-level supervisor's tree that are desired, ready, pending, disconnected or crashing (in backoff, "+
			"or crashed within the last minute). Limited to 500 supervisors, unhealthy ones first.", "supervisor", "state")
	descSupervisorFailed = describe("supervisor_failed",
		"1 while a top-level supervisor is stopped because it exceeded its restart intensity.", "supervisor")
)

type supervisorHealth struct {
	name sup.Name
	sup.Health
}

// healthSeries selects the supervisors to export. Deliberately stopped ones are omitted.
func healthSeries(state *fsm.State) []supervisorHealth {
	var degraded, failed, healthy []supervisorHealth
	for v := range state.Supervisors() {
		if _, nested := v.Name.Parent(); nested {
			continue
		}
		switch h := (supervisorHealth{v.Name, state.Health(v.Name)}); h.Status {
		case sup.HealthStopped:
		case sup.HealthHealthy:
			healthy = append(healthy, h)
		case sup.HealthFailed:
			failed = append(failed, h)
		default:
			degraded = append(degraded, h)
		}
	}
	slices.Reverse(failed) // failed supervisors accumulate, so prefer the newest
	all := slices.Concat(degraded, failed, healthy)
	return all[:min(len(all), maxSupervisorSeries)]
}

func (s *server) collectHealth(gauge func(*prometheus.Desc, float64, ...string)) {
	var series []supervisorHealth
	s.replica.FSM.View(func(state *fsm.State) { series = healthSeries(state) })
	for _, h := range series {
		gauge(descSupervisorFailed, boolValue(h.Status == sup.HealthFailed), string(h.name))
		for state, n := range map[string]int{
			"desired": h.Desired, "ready": h.Ready, "pending": h.Pending, "disconnected": h.Disconnected, "crashing": h.Crashing,
		} {
			gauge(descSupervisorChildren, float64(n), string(h.name), state)
		}
	}
}
