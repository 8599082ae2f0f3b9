package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// maxSupervisorSeries bounds the values of the supervisor label.
const maxSupervisorSeries = 500

var (
	descSupervisorChildren = describe("supervisor_children",
		"Workers in a top-level supervisor's tree that are desired, ready, pending, disconnected or crashing (in backoff, "+
			"or crashed within the last minute; schedules and workers that exit normally after their work never are). "+
			"Limited to 500 supervisors, unhealthy ones first.", "supervisor", "state")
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

var descUndelivered = describe("messages_undelivered",
	"Durable messages in this server's replica, by the behavior of their recipient, which is empty if it is unknown.", "behavior")

func (s *server) collectUndelivered(gauge func(*prometheus.Desc, float64, ...string)) {
	counts := map[string]int{"": 0} // the metric exists before the first message
	s.View(func(state *fsm.State) {
		for k, count := range state.Recipients() {
			var behavior string
			if c := state.Child(k); c != nil {
				behavior = c.Spec.Behavior
			} else if rec := state.Supervisor(k.Supervisor); rec != nil && rec.Spec.ChildTemplate != nil {
				behavior = rec.Spec.ChildTemplate.Behavior
			}
			counts[behavior] += count
		}
	})
	for behavior, count := range counts {
		gauge(descUndelivered, float64(count), behavior)
	}
}

// maxScheduleSeries bounds the series of each metric that is labelled by child.
const (
	maxScheduleSeries = 1000
	seriesLimit       = "Leader only; at most 1,000 schedules, those with problems first."
)

var (
	descSchedules = describe("schedules",
		"Schedules by state: enabled, paused, or blocked by a wrong clock or a missing time zone. Leader only.", "state")
	descOverdue = describe("schedule_overdue_seconds",
		"How late a schedule's next success is. "+seriesLimit, "supervisor", "child")
	descLastSuccess = describe("schedule_last_success_timestamp_seconds",
		"End of the last successful run, or 0. "+seriesLimit, "supervisor", "child")
	descJobFailed = describe("schedule_failed",
		"1 if the last run failed, timed out, was lost or missed its start deadline, unless the schedule is paused. "+
			seriesLimit, "supervisor", "child")
	descJobWaiting = describe("schedule_waiting",
		"1 if a run is waiting because no node can take it. "+seriesLimit, "supervisor", "child")
)

func (s *server) collectSchedules(gauge func(*prometheus.Desc, float64, ...string)) {
	if s.election.Leadership() == nil {
		return
	}
	infos := s.allSchedules()
	states := map[string]float64{"enabled": 0, "paused": 0, "blocked": 0}
	for _, info := range infos {
		switch {
		case info.Paused:
			states["paused"]++
		case info.Blocked != "":
			states["blocked"]++
		default:
			states["enabled"]++
		}
	}
	for state, n := range states {
		gauge(descSchedules, n, state)
	}
	problems := func(i sup.ScheduleInfo) (failed, waiting float64) {
		if i.Failure != "" {
			failed = 1
		}
		if i.Status == sup.StatusPending {
			waiting = 1
		}
		return failed, waiting
	}
	slices.SortStableFunc(infos, func(a, b sup.ScheduleInfo) int {
		aFailed, aWaiting := problems(a)
		bFailed, bWaiting := problems(b)
		return cmp.Or(cmp.Compare(bFailed+bWaiting, aFailed+aWaiting), cmp.Compare(b.Overdue, a.Overdue))
	})
	for _, i := range infos[:min(len(infos), maxScheduleSeries)] {
		last := cmp.Or(i.LastSuccess, new(time.Unix(0, 0)))
		failed, waiting := problems(i)
		gauge(descJobFailed, failed, string(i.Supervisor), string(i.Child))
		gauge(descJobWaiting, waiting, string(i.Supervisor), string(i.Child))
		gauge(descOverdue, i.Overdue.Std().Seconds(), string(i.Supervisor), string(i.Child))
		gauge(descLastSuccess, float64(last.Unix()), string(i.Supervisor), string(i.Child))
	}
}
