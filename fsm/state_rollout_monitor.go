package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A new version often crashes only at its first requests. A rollout therefore keeps its steps until the
// children that it replaced have run for update.monitor, so that such a crash still fails it (S54). The
// next child's turn waits for that period only if it would stop the last proven copy (rollout_copies.go).

// routeMonitor is the default of update.monitor for a child with a route or a published port.
const routeMonitor sup.Duration = 10e9

// monitorTime returns how long c must run on the target version before its rollout succeeds.
func (s *State) monitorTime(c *Child) sup.Duration {
	switch u := c.Spec.Update; {
	case !s.has(feature.MonitoredRollouts) || c.IsSupervisor() || c.Spec.IsJob():
	case u != nil && u.Monitor != nil:
		return *u.Monitor
	case c.Spec.Route != nil, len(c.Spec.Publish) > 0 && s.has(feature.LastCopy):
		return routeMonitor
	}
	return 0
}

// isMonitored reports whether c is on the target version, and its crash would still fail the rollout.
func (s *State) isMonitored(c *Child) bool {
	return c.inStep(stepDone) && (c.Spec.ReplicaOf != "" || s.monitorTime(c) > 0)
}

// awaitsMonitor reports whether a replaced child is running, but has yet to do so for its monitorTime.
func (s *State) awaitsMonitor(sv *supervisor) bool {
	for c := range sv.children.All() {
		if c.inStep(stepDone) && s.runsReachably(c) && !s.available(c, s.monitorTime(c)) {
			return true
		}
	}
	return false
}
