package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

func scheduledChild(c *Child) bool { return c.Schedule != nil }

func (g *scenario) withSchedule(c *sup.ChildSpec) {
	s := oneOf(g, sup.Schedule{Every: 1e9}, sup.Schedule{At: "2030-01-01T00:00:00Z"}, sup.Schedule{Cron: "@daily", TimeZone: "Asia/Tokyo"})
	s.Missed, s.Overlap = oneOf(g, "", sup.MissedSkip), oneOf(g, "", sup.OverlapWait)
	s.Timeout, s.Retries = oneOf[sup.Duration](g, 0, 1e9), g.rng.IntN(3)
	if feature.RunRecords.In(g.s.version) {
		s.Jitter, s.StartDeadline = oneOf[sup.Duration](g, 0, 0, 5e9), oneOf[sup.Duration](g, 0, 0, 2e9)
	}
	c.Schedule, c.Restart = &s, ""
	if !feature.ScheduledBehaviors.In(g.s.version) {
		c.Behavior = sup.ExecBehavior
	} else if g.oneIn(2) {
		c.Behavior = "go"
	}
}

// advance plays a leader whose proposals are sometimes out of date.
func (g *scenario) advance(c *Child) *Command {
	st := c.Schedule
	a := &AdvanceSchedule{Key: c.Key, Revision: st.Revision, Cursor: Cursor{At: st.Cursor.At + 1000}}
	if st.Armed || g.oneIn(5) {
		a.Due, a.Missed = oneOf(g, a.Cursor.At, a.Cursor.At, a.Cursor.At, st.Cursor.At), oneOf(g, 0, 0, st.Cursor.At+1)
	}
	return &Command{AdvanceSchedule: a}
}

var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){(*scenario).withSchedule},
	specOptions: []func(*scenario, *sup.Spec){func(g *scenario, s *sup.Spec) {
		c := g.worker(oneOf(g, scenarioIDs...))
		g.withSchedule(&c)
		s.Children = append(s.Children, c)
	}},
	actions: []action{
		onChild(3, scheduledChild, (*scenario).advance),
		onChild(3, scheduledChild, (*scenario).advance),
		onChild(2, scheduledChild, func(_ *scenario, c *Child) *Command { return &Command{ExpireRun: &ExpireRun{Key: c.Key}} }),
		onChild(3, scheduledChild, func(g *scenario, c *Child) *Command {
			action := oneOf(g, sup.ScheduleRun, sup.ScheduleRun, sup.SchedulePause, sup.ScheduleResume, sup.ScheduleReset)
			return g.request(Command{ControlSchedule: &ControlSchedule{Key: c.Key, Action: action}})
		}),
	},
	progress: func(g *scenario) *Command {
		for c := range g.s.Scheduled() {
			if at := c.RunDeadline(); at != 0 && at+5e9 < g.s.clock {
				return &Command{ExpireRun: &ExpireRun{Key: c.Key}}
			}
			if !c.Schedule.Armed && g.s.MayAdvance(c) {
				return g.advance(c)
			}
		}
		return nil
	},
	idle:      func(g *scenario, c *Child) bool { return c.Status(g.s.clock) == sup.StatusIdle },
	invariant: runsAreExact,
})

// runsAreExact checks that every placement is a permitted attempt of a run, that no handled time
// begins a run, and that the leader is told when a schedule can advance again.
func runsAreExact(g *scenario, e Entry) func(Applied) {
	before, blocked := slices.Collect(g.s.Scheduled()), keySet{}
	for _, c := range before {
		blocked[c.Key] = !g.s.MayAdvance(c)
	}
	// A node that cannot start the command at all costs no attempt, and the run may take a new spec (S18).
	unfit := slices.ContainsFunc(e.Commands, func(c Command) bool { return c.Report != nil && (c.Report.Unfit || c.Report.Undecodable) })
	return func(a Applied) {
		for _, old := range before {
			c := g.s.Child(old.Key)
			if c == nil || c.Schedule == nil {
				continue
			}
			was, run := old.Schedule, c.Schedule.Run
			switch same := run != nil && was.Run != nil && was.Run.ID == run.ID; {
			case blocked[c.Key] && g.s.MayAdvance(c) && !slices.Contains(a.Changed, c.Key):
				g.Fatalf("%s can advance again, but is not listed as changed", c.Key)
			case run == nil:
			case run.Attempts > 1+c.Spec.Schedule.Retries:
				g.Fatalf("%s is on attempt %d", c.Key, run.Attempts)
			case same && c.Inc.Index == a.Index && run.Attempts != was.Run.Attempts+1 && !unfit:
				g.Fatalf("a placement of %s was not counted", c.Key)
			// A manual run ignores a pause and the times (schedules.md, Pause).
			case feature.RunRecords.In(g.s.version) && c.Inc.Index == a.Index && c.Schedule.Paused && !run.Manual:
				g.Fatalf("%s starts an attempt while it is paused", c.Key)
			case same && was.Run.Attempts > 0 && !unfit && len(old.Spec.Differing(*c.Spec)) > 0:
				g.Fatalf("the active run of %s changed its spec", c.Key)
			case !same && !run.Manual && run.ScheduledAt != was.Queued && (run.ScheduledAt <= was.Cursor.At || !was.Armed):
				g.Fatalf("%s runs the time %d, but was at %s", c.Key, run.ScheduledAt, compact(was))
			}
		}
	}
}
