package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// restartGrace is how long a planned restart may leave a service with nothing ready before it is an outage.
const restartGrace = 10 * time.Second

// routineRestartGrace replaces restartGrace for a child that usually comes back and then stays up. It exceeds the
// longest default backoff.
const routineRestartGrace = time.Minute

// failedStartMemory is how long an undone start is reported. Its manifest may never be applied again.
const failedStartMemory = time.Hour

// maxExamined bounds the siblings that explain one child's wait, so that a listing takes linear time.
const maxExamined = 100

// Outage is a service that lacks some or all of its children.
type Outage struct {
	// Service is a child or replica set. Its Child is empty for the children of a template, and
	// for a supervisor that has given up.
	Service sup.Key
	Reason  string
}

// Extent says how much is left of a service that has a failing or disconnected child.
type Extent uint8

// The values of Extent.
const (
	NoneReady     Extent = iota
	NoneReachable        // none is ready, but a disconnected child may be running
	SomeReady
)

// FailedStarts returns the supervisors whose start by an apply has recently failed and was undone. That is no
// outage, because they were not running before.
func (s *State) FailedStarts(now time.Time) (failed []Outage) {
	for _, f := range s.failedStarts {
		if now.Sub(time.Unix(0, f.At)) < failedStartMemory {
			failed = append(failed, Outage{sup.Key{Supervisor: f.Name},
				fmt.Sprintf("its start failed (%s); see `supnode logs %s`, then apply or remove it", f.Reason, f.Name)})
		}
	}
	return failed
}

// Shortfalls returns the services that lack children to the given extent. It visits every child.
func (s *State) Shortfalls(now time.Time, extent Extent) (outages []Outage) {
	history := &crashHistory{state: s, depth: loopEvents}
	for sv := range s.supervisors.All() {
		// The parent of a sub-supervisor restarts it, or stops too.
		if rec := sv.record; extent == NoneReady && rec.Status == sup.StatusStopped && rec.Exceeded && rec.Name == TopLevel(rec.Name) {
			outages = append(outages, Outage{sup.Key{Supervisor: rec.Name},
				fmt.Sprintf("it has stopped (%s); see `supnode logs %s`, then apply a correction, "+
					"resume it with `supnode restart`, or delete it with `supnode rm`", rec.Reason, rec.Name)})
		}
		if sv.record.Status != sup.StatusStopped && !sv.record.stopping() {
			outages = append(outages, s.shortfallsOf(sv, history, now, extent)...)
		}
	}
	return outages
}

// shortfallsOf returns one outage for each service of a supervisor that lacks children to the given
// extent.
func (s *State) shortfallsOf(sv *supervisor, history *crashHistory, now time.Time, extent Extent) (outages []Outage) {
	service := func(c *Child) sup.ChildID {
		if sv.record.hasTemplate() {
			return ""
		}
		return c.Spec.ManifestID()
	}
	crashing := s.downInCrashLoops(sv, history, now)
	var lacking []*Child
	for c := range sv.children.All() {
		staysDown := crashing[c] != nil && extent != NoneReachable
		if staysDown || s.isLacking(c, now, extent) && !s.restartsRoutinely(c, history, now) {
			lacking = append(lacking, c)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	remaining := map[sup.ChildID]Extent{} // what remains of each service; the default is NoneReady
	for c := range sv.children.All() {
		if id := service(c); c.Disconnected() {
			remaining[id] = max(remaining[id], NoneReachable)
		} else if crashing[c] == nil && (c.canServe() || s.restartsRoutinely(c, history, now)) {
			remaining[id] = SomeReady
		}
	}
	slices.SortStableFunc(lacking, func(a, b *Child) int { return cmp.Compare(s.dependence(a), s.dependence(b)) })
	listed := map[sup.ChildID]bool{}
	for _, c := range lacking {
		if id := service(c); remaining[id] == extent && !listed[id] {
			listed[id] = true
			outages = append(outages, Outage{sup.Key{Supervisor: sv.record.Name, Child: id}, s.describeFailing(cmp.Or(crashing[c], c))})
		}
	}
	return outages
}

// canServe reports whether a child is ready, or passive so that a message would start it.
func (c *Child) canServe() bool { return c.isReady() || c.passive() }

// downInCrashLoops returns the children that a crash loop keeps down most of the time, even if they are running
// just now. It maps each to the child that crashes, which is itself or a member of its restart group.
func (s *State) downInCrashLoops(sv *supervisor, history *crashHistory, now time.Time) map[*Child]*Child {
	down := map[*Child]*Child{}
	var first *Child // the first child in a crash loop, whose restart group covers those of later children
	for c := range sv.children.All() {
		if loop := history.loop(c, now); loop != nil && loop.isOutage() && s.mustBeReady(c) {
			down[c] = c
			first = cmp.Or(first, c)
		}
	}
	if first == nil {
		return nil
	}
	if from, alone := sv.record.Spec.Strategy.Reach(first.Order); !alone {
		for _, c := range sv.rowsAfter(from - 1) {
			if c != nil && !c.isDown() && s.mustBeReady(c) {
				down[c] = cmp.Or(down[c], first)
			}
		}
	}
	return down
}

// restartsRoutinely reports whether a child is between two runs, and its earlier runs show that it will be of use
// again soon: it has exited after finishing its work, or it is up for most of its crash loop.
func (s *State) restartsRoutinely(c *Child, history *crashHistory, now time.Time) bool {
	status := c.Status(s.clock)
	restarting := status == sup.StatusBackoff || status == sup.StatusRestarting
	if !restarting || c.LastExit == nil || now.Sub(time.Unix(0, c.LastExit.At)) > routineRestartGrace {
		return false
	}
	if loop := history.loop(c, now); loop != nil {
		return !loop.isOutage()
	}
	return history.finishedWork(c)
}

// isLacking reports whether a child explains a shortfall. A planned restart may take its time while other
// replicas are ready.
func (s *State) isLacking(c *Child, now time.Time, extent Extent) bool {
	switch {
	case c.Disconnected():
		return !s.awaitsOwnNode(c.Spec)
	case extent == NoneReachable || !s.isFailing(c, now):
		return false
	}
	return extent == NoneReady || c.Unready() || c.lastExitFailed() || c.Status(s.clock) == sup.StatusPending
}

// dependence ranks a failing child by how likely it is that a sibling's failure has caused its own. The
// child with the lowest rank is reported as the cause of an outage.
func (s *State) dependence(c *Child) int {
	switch {
	case c.Due: // it waits for a sibling
		return 3
	case c.Status(s.clock) == sup.StatusPending:
		return 0
	case c.Unready() || len(c.Spec.After) > 0:
		return 2
	}
	return 1
}

// mustBeReady reports whether it is a fault if the child is not ready.
func (s *State) mustBeReady(c *Child) bool {
	isLiveSubtree := c.IsSupervisor() && c.Phase != Unplaced // its children are checked instead
	return !isLiveSubtree && !s.mayBeDown(c)
}

// isFailing reports whether a child of a service is not ready for another reason than its first start or
// a planned stop. A timeout bounds both.
func (s *State) isFailing(c *Child, now time.Time) bool {
	if c.isReady() || !s.mustBeReady(c) {
		return false
	}
	switch c.Status(s.clock) {
	case sup.StatusRunning, sup.StatusPending, sup.StatusBackoff:
		return true
	case sup.StatusStarting, sup.StatusRestarting:
		return c.lastExitFailed() || c.LastExit != nil && !c.Spec.IsJob() && now.Sub(time.Unix(0, c.LastExit.At)) > restartGrace
	case sup.StatusExited:
		return c.lastExitFailed()
	}
	return c.Hanging
}

// mayBeDown reports whether it is no outage that c does not run. A failed job is an outage only in a
// Compose project, whose services depend on it.
func (s *State) mayBeDown(c *Child) bool {
	if c.Schedule != nil || c.Spec.Restart == sup.Temporary || s.awaitsOwnNode(c.Spec) {
		return true
	}
	return c.Spec.IsJob() && !s.Supervisor(c.Key.Supervisor).Spec.Compose
}

// describeFailing quotes no output of a program or a probe, because viewers can read the result.
func (s *State) describeFailing(c *Child) string {
	switch why := s.whyWaiting(c); {
	case c.Disconnected():
		return fmt.Sprintf("%s may still be running on %s; bring that node back, or run `supnode nodes release %[2]s` once it is off",
			c.Key.Child, c.Node)
	case c.Unready():
		return fmt.Sprintf("%s is failing its readiness probe; see `supnode ps %s`", c.Key.Child, c.Key.Supervisor)
	case c.Hanging:
		return fmt.Sprintf("%s was stopped, but its code is still running", c.Key.Child)
	case why != "":
		return fmt.Sprintf("%s is %s: %s", c.Key.Child, c.Status(s.clock), why)
	case c.Phase == Placed && !c.lastExitFailed(): // a planned stop is not the cause
		return fmt.Sprintf("%s is still starting; `supnode ps %s` shows what it waits for", c.Key.Child, c.Key.Supervisor)
	case c.LastExit != nil:
		exit := sup.Exit{Reason: c.LastExit.Reason, Detail: describeLoss(c.LastExit.Detail), Cause: c.LastExit.Cause}
		if exit.Discreet().Detail != exit.Detail {
			return fmt.Sprintf("last exit of %s: %s; see `supnode ps %s`",
				c.Key.Child, cmp.Or(exit.Cause, string(exit.Reason)), c.Key.Supervisor)
		}
		text := fmt.Sprintf("last exit of %s: %s", c.Key.Child, cmp.Or(exit.Detail, string(exit.Reason)))
		if c.Spec.Behavior == sup.ExecBehavior && c.lastExitFailed() {
			text += fmt.Sprintf("; see `supnode logs %s`", c.Key)
		}
		return text
	}
	return fmt.Sprintf("%s is %s", c.Key.Child, c.Status(s.clock))
}

// whyWaiting explains why a child that should run has not been given to a node, or returns "". A backoff
// is explained by the child's last exit.
func (s *State) whyWaiting(c *Child) string {
	switch {
	case c.Wants && c.PendingReason != "" && c.NotBefore <= s.clock:
		return c.PendingReason
	case c.Wants && s.onHold:
		return s.WhyHeld()
	case c.Phase == Unplaced && c.Part == partReplaced && !c.Due && !c.Wants:
		return "waiting for the apply to stop the other children that it changes"
	case !c.Due:
		return ""
	}
	sv := s.supervisors.Get(c.Key.Supervisor)
	deps := s.dependenciesOf(sv)
	for _, id := range c.Spec.After {
		if len(sv.replicas.members[id]) > maxExamined {
			continue
		}
		if dep := deps.get(id); dep.state != depReady {
			return fmt.Sprintf("waiting for its dependency %s, which is %s", dep.child.Key.Child, s.describeProgress(dep.child))
		}
	}
	if !sv.record.Spec.Strategy.InOrder() {
		return "waiting for its dependencies"
	} else if sv.inStoppingGroup(c) {
		return "waiting for the other children of its group to stop"
	}
	rows := ordered.Rows(&sv.children)
	// Look backwards from the next due child for the sibling that is starting.
	rows = rows[:len(rows)-len(sv.rowsAfter(sv.nextDue().Order))]
	for _, other := range slices.Backward(rows[max(0, len(rows)-maxExamined):]) {
		if other != nil && (other.Wants || other.Phase == Placed) {
			return fmt.Sprintf("waiting for the earlier child %s, which is %s", other.Key.Child, s.describeProgress(other))
		}
	}
	return "waiting for its turn to start"
}

// describeProgress describes a child for which another waits.
func (s *State) describeProgress(c *Child) string {
	switch {
	case c.Status(s.clock) == sup.StatusBackoff:
		return "in backoff"
	case c.Status(s.clock) != sup.StatusRunning:
		return string(c.Status(s.clock))
	case c.Spec.IsJob():
		return "still running"
	}
	return "not yet available"
}
