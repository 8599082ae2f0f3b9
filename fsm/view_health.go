package fsm

import (
	"time"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// crashMemory is how long a crash affects health. Without it, a child in a crash loop would look
// healthy whenever it happens to be running.
const crashMemory = time.Minute

// healthEvents bounds the search for the previous run of a child, because lists show the health of every
// supervisor. The events of a child that keeps exiting at once are among the newest.
const healthEvents = 200

// Health summarizes the workers in a supervisor's tree, in time linear in their number.
func (s *State) Health(n sup.Name) (h sup.Health) {
	sv := s.supervisors.Get(n)
	if sv == nil {
		return h
	}
	runFailed := s.countHealth(sv, &crashHistory{state: s, depth: healthEvents}, &h)
	switch rec := sv.record; {
	case rec.Status == sup.StatusStopped && (rec.Reason == sup.ReasonMaxRestartsExceeded || rec.Exceeded):
		h.Status = sup.HealthFailed
	case rec.Status == sup.StatusStopped, h.Desired == 0 && h.Stopped > 0:
		h.Status = sup.HealthStopped
	case h.Ready < h.Desired, h.Pending > 0:
		h.Status = sup.HealthDegraded
	case h.Crashing > 0, runFailed:
		h.Status = sup.HealthUnstable
	default:
		h.Status = sup.HealthHealthy
	}
	return h
}

// countHealth adds the workers of a tree to h, and reports whether the last run of a schedule has failed.
// Such a child does not count in h.Crashing, but it makes the tree unstable until its next run.
func (s *State) countHealth(sv *supervisor, history *crashHistory, h *sup.Health) (runFailed bool) {
	for _, c := range ordered.Rows(&sv.children) {
		if c == nil {
			continue
		}
		if s.awaitsOwnNode(c.Spec) && (c.Wants || c.Due || s.unreachable(c)) { // no other node could run it
			h.Disconnected += countIf(c.Disconnected())
			continue
		}
		if c.Schedule != nil { // not expected to be running
			if c.Schedule.failing() || c.Status(s.clock) == sup.StatusBackoff {
				runFailed = true
			}
			if c.Status(s.clock) == sup.StatusPending {
				h.Pending++
			}
			continue
		}
		status := c.Status(s.clock)
		failedRecently := status != sup.StatusStopped && c.lastExitFailed() && s.wall-c.LastExit.At < int64(crashMemory)
		if (status == sup.StatusBackoff || failedRecently) && !history.finishedWork(c) {
			h.Crashing++
		}
		if c.IsSupervisor() && c.Phase != Unplaced {
			if sub := s.subtree(c); sub != nil {
				runFailed = s.countHealth(sub, history, h) || runFailed
				continue
			}
		}
		workers := declaredWorkers(c.Spec) // a subtree that is down has no child records
		switch {
		case status == sup.StatusStopped:
			h.Stopped += workers
			continue
		case status == sup.StatusPassive, status == sup.StatusExited && !c.lastExitFailed():
			continue
		case status == sup.StatusRunning && c.Unready():
			h.Unready++
		case status == sup.StatusRunning:
			h.Ready++
		case status == sup.StatusPending:
			h.Pending++
		case status == sup.StatusDisconnected:
			h.Disconnected++
		}
		h.Desired += workers
	}
	return runFailed
}

// declaredWorkers counts the workers that a spec declares. An empty subtree counts as one, so that
// its absence shows.
func declaredWorkers(spec *sup.ChildSpec) (n int) {
	if spec.Supervisor != nil {
		for i := range spec.Supervisor.Children {
			n += declaredWorkers(&spec.Supervisor.Children[i])
		}
	}
	return max(n, 1)
}
