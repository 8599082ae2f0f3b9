package fsm

import (
	"fmt"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A remedy names the commands that end a wait. TestRemediesEndTheirWaits runs each of them.

// advise returns the remedy that consists of one command.
func advise(format string, args ...any) string {
	return "run `supnode " + fmt.Sprintf(format, args...) + "`"
}

// startRemedy says how to end the wait for the start of c. It prefers to end the operation that has begun
// the start, because merely stopping the child would let that operation continue without it.
func (s *State) startRemedy(c *Child) string {
	sv, top := s.supervisors.Get(c.Key.Supervisor), TopLevel(c.Key.Supervisor)
	cancellable := s.findUpwards(c, s.isReleasedByCancel)
	switch {
	case c.Schedule != nil: // the stop also pauses the schedule
		return advise("stop %s", c.Key) + " and then " + advise("schedules resume %s", c.Key)
	case s.Supervisor(top).starting():
		return advise("stop %s", top)
	case cancellable != nil:
		return s.cancelRemedy(s.supervisors.Get(cancellable.Key.Supervisor), cancellable)
	case sv.awaitsApply(c) && c.Spec.IsJob() && !c.Spec.PerNode: // the apply then adds its new version
		return advise("children terminate %s", c.Key)
	case sv.awaitsApply(c): // a stop would be queued behind the apply
		return s.cancelRemedy(sv, nil) + thenStop(c)
	}
	return advise("stop %s", c.Key)
}

// isReleasedByCancel reports whether a rollout awaits the start of c, and cancelling the rollout would end
// that wait.
func (s *State) isReleasedByCancel(c *Child) bool {
	rec := s.Supervisor(c.Key.Supervisor)
	restartsIndependently := c.inStep(stepActive) && !rec.Spec.Strategy.InOrder()
	return rec.rolling() && (c.Part == PartStarts || restartsIndependently)
}

// cancelRemedy says how to end the rollout of sv. starting is the child that it is starting, or nil.
func (s *State) cancelRemedy(sv *supervisor, starting *Child) string {
	root := s.rolloutRoot(sv).record.Name
	switch {
	case starting == nil || starting.Phase != Placed || !starting.Spec.IsJob():
		return advise("sup cancel %s", root)
	case s.has(feature.CancelledJobs):
		return advise("sup cancel %s --stop-jobs", root)
	}
	return advise("sup cancel %s", root) + thenStop(starting)
}

func thenStop(c *Child) string { return " and then " + advise("stop %s", c.Key) }

// stopRemedy says how to kill the stopping child c without changing what follows its exit. It returns "" for
// an actor that is to start again, because no command does that.
func (s *State) stopRemedy(c *Child) string {
	const consequence = ", which loses unsaved data"
	acceptsRequests := !s.Supervisor(c.Key.Supervisor).stopping()
	switch top := TopLevel(c.Key.Supervisor); {
	case c.Now: // the child is already being killed
	case s.Supervisor(top).stopping():
		return advise("stop %s --now", top) + consequence
	case acceptsRequests && c.Why == WhyHalt:
		return advise("stop %s --now", c.Key) + consequence
	case acceptsRequests && c.Why == WhyTerminate && !c.Spec.PerNode:
		return advise("children terminate %s --now", c.Key) + consequence
	case c.Spec.Behavior == sup.ExecBehavior:
		return advise("children signal %s KILL", c.Key) + consequence
	}
	return ""
}
