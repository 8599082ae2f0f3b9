package fsm

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// parent returns a supervisor's parent and its child record there, or nil at the top level.
func (s *State) parent(n sup.Name) (*supervisor, *Child) {
	k, ok := n.Parent()
	if !ok {
		return nil, nil
	}
	sv := s.supervisors.Get(k.Supervisor)
	return sv, sv.children.Get(k.Child)
}

// findUpwards returns c or the nearest sub-supervisor above it that matches, or nil.
func (s *State) findUpwards(c *Child, match func(*Child) bool) *Child {
	for c != nil && !match(c) {
		_, c = s.parent(c.Key.Supervisor)
	}
	return c
}

// subtree returns the sub-supervisor for which c is the child record in its parent.
func (s *State) subtree(c *Child) *supervisor {
	return s.supervisors.Get(c.Key.Supervisor.Sub(c.Key.Child))
}

// isRestartingSubtree reports whether a supervisor is starting because it or an ancestor is restarting.
// Unplaceable children then wait instead of failing the start (S19).
func (s *State) isRestartingSubtree(sv *supervisor) bool {
	for sv.record.starting() {
		p, c := s.parent(sv.record.Name)
		if p == nil || c.Started() {
			return p != nil
		}
		sv = p
	}
	return false
}

// isLost reports whether a slot is held by an ended session.
func (s *State) isLost(c *Child) bool {
	if s.lostSlots == 0 || c.Node == "" {
		return false
	}
	m := s.member(c.Node)
	return m.indexOf(c) == &m.lost
}

// holdsSlot reports whether inc is the incarnation of c, and has not been lost with its node. c may be
// nil. Free slots and supervisors have no incarnation.
func (s *State) holdsSlot(inc sup.Incarnation, c *Child) bool {
	return c != nil && !c.Inc.IsZero() && c.Inc == inc && !s.isLost(c)
}

// unreachable reports whether a child holds a slot on a node that has no live session.
func (s *State) unreachable(c *Child) bool {
	return c.Node != "" && (s.isLost(c) || !s.Node(c.Node).Live())
}

// available reports whether a child has run for the given time, and its node has a live session. It
// ignores ready.recheck, so that an unready child holds up neither turns nor its dependents.
func (s *State) available(c *Child, healthy sup.Duration) bool {
	return c.Phase == Running && !s.unreachable(c) && s.clock-c.Since >= int64(healthy)
}

// runsReachably reports whether a child is running, however briefly, and its node has a live session.
func (s *State) runsReachably(c *Child) bool { return s.available(c, 0) }

// lacksNode reports whether a child, or a descendant of a starting sub-supervisor, has no eligible
// node, or none that can decode its arguments.
func (s *State) lacksNode(c *Child) bool {
	if !c.IsSupervisor() || c.Phase != Placed {
		return c.PendingReason != "" || c.Wants && c.hasUndecodableArgs()
	}
	for c := range s.supervisors.Get(c.Key.Supervisor.Sub(c.Key.Child)).children.All() {
		if s.lacksNode(c) {
			return true
		}
	}
	return false
}

// blockingChild returns the child that blocks an ordered start for lack of a node or because it is overdue, or that is
// next in a looping group, or nil. A new manifest may unblock it, so an apply does not queue behind it, unless the
// blocked operation is an apply that a request still awaits.
func (s *State) blockingChild(sv *supervisor) *Child {
	op := sv.record.Op
	startsInOrder := op != nil && sv.record.Spec.Strategy.InOrder() && !sv.record.stopsGroup()
	if s.onHold || !startsInOrder || sv.busy() != 1 {
		return nil
	}
	isUnawaitedApply := op.Kind == opApplying && op.Next == nil && len(op.Waiters) == 0
	if op.Kind != OpGroup && !isUnawaitedApply {
		return nil
	}
	for c := range sv.children.All() {
		isNext := c.Wants || c.IsSupervisor() && c.Phase == Placed
		if s.lacksNode(c) || isNext && sv.record.isLooping() || s.has(feature.LoopingGroups) && s.givesWay(c) {
			return c
		}
	}
	return nil
}

// canHoldName reports whether k is a worker, or may become one when its subtree starts.
func (s *State) canHoldName(k sup.Key) bool {
	if c := s.Child(k); c != nil {
		return !c.IsSupervisor()
	}
	if rec := s.Supervisor(k.Supervisor); rec != nil && (rec.starting() || rec.Status == sup.StatusRunning) {
		return rec.starting() && declares(rec.Name, rec.Op.Rest, k)
	}
	_, nested := k.Supervisor.Parent()
	return nested
}

// isServer reports whether a node is listed as a server.
func (s *State) isServer(n sup.NodeName) bool {
	return slices.ContainsFunc(s.servers, func(l Server) bool { return l.Node == n })
}

// trialRun is how long, in ns, a suspect must run to be cleared. If a node crash cannot be attributed, all
// children that ran for less are suspects.
const trialRun = 30e9

// longestRun returns the Exit.LongestRun of a child whose incarnation ends now.
func (s *State) longestRun(c *Child) sup.Duration {
	if !s.has(feature.LongestRuns) {
		return 0
	}
	const unit = sup.Duration(time.Millisecond)
	longest := unit // 0 would mean unknown
	if c.Since != 0 {
		longest = max(longest, sup.Duration(s.clock-c.Since)/unit*unit)
	}
	if last := c.LastExit; last != nil && !last.BeforeChange {
		longest = max(longest, last.LongestRun)
	}
	return longest
}

// onTrial reports whether an incarnation is still within its trial period.
func (s *State) onTrial(c *Child) bool { return c.Phase != Running || s.clock-c.Since < trialRun }

// risky reports whether a child is suspected of crashing nodes.
func (s *State) risky(c *Child) bool { return c.Suspect != nil && s.onTrial(c) }

// staysSuspect reports whether the loss of a child's node delays its restart without a crash report. A
// node without a guardian sends that report only after it has restarted.
func (s *State) staysSuspect(c *Child) bool { return s.has(feature.LateSuspects) && s.risky(c) }

// blames reports whether a node crash is attributed to the child.
func (s *State) blames(crash *sup.Crash, c *Child) bool {
	switch {
	case crash == nil || c.IsSupervisor():
		return false
	case crash.Child != sup.Key{}:
		return crash.Child == c.Key && crash.Incarnation == c.Inc
	case crash.Behavior != "":
		return crash.Behavior == c.Spec.Behavior && s.onTrial(c)
	}
	// The report names no code. A command has its own process, so it can crash the node only by exhausting
	// memory.
	return s.onTrial(c) && (crash.Memory || c.Spec.Behavior != sup.ExecBehavior)
}

func (s *State) wallMilli() int64 { return s.wall / int64(time.Millisecond) }

// ETag identifies the last edit of a top-level supervisor's tree. It is "0.0" if the supervisor
// does not exist, and empty before cluster version 3.
func (s *State) ETag(n sup.Name) string {
	if !s.has(feature.RetainedTrees) {
		return ""
	}
	var edit sup.Incarnation
	if t := s.trees.Get(n); t != nil {
		edit = t.Edit
	}
	return fmt.Sprintf("%d.%d", edit.Gen, edit.Index)
}

// checkETag refuses a conditional apply whose etag is out of date.
func (s *State) checkETag(c *ApplyManifest) *sup.Problem {
	if c.IfMatch == "" {
		return nil
	}
	return sup.CheckETag(c.Spec.Name, c.IfMatch, s.ETag(c.Spec.Name))
}

// Orphans returns the orphans on a node, or on all nodes if n is empty, sorted by key and age.
func (s *State) Orphans(n sup.NodeName) (list []Orphan) {
	for _, of := range s.orphans { // any order: sorted below
		for _, o := range of {
			if n == "" || o.Node == n {
				list = append(list, o)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Orphan) int {
		return cmp.Or(cmp.Compare(a.Key.Supervisor, b.Key.Supervisor), cmp.Compare(a.Key.Child, b.Key.Child))
	})
	return list
}

// OrphansOf returns the orphans with a key. The caller must not modify the slice.
func (s *State) OrphansOf(k sup.Key) []Orphan { return s.orphans[k] }

// Orphan returns the record of an abandoned incarnation.
func (s *State) Orphan(k sup.Key, inc sup.Incarnation) (Orphan, bool) {
	for _, o := range s.orphans[k] {
		if o.Inc == inc {
			return o, true
		}
	}
	return Orphan{}, false
}

// jitterSeed returns a deterministic pseudo-random number for this entry and child.
func (s *State) jitterSeed(c *Child) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(c.Key.String()))
	return (h.Sum64() ^ s.index) * 0x9E3779B97F4A7C15 >> 32 // spreads the index over the high bits
}

// validWindow reports whether the restart times of a supervisor satisfy invariant C7.
func (s *State) validWindow(rec *Supervisor) bool {
	in, n := rec.intensity(), len(rec.Stamps)
	endsInFuture := n > 0 && rec.Stamps[n-1] > s.clock
	return slices.IsSorted(rec.Stamps) && n <= in.MaxRestarts && (in.Waits() || !endsInFuture)
}

// rolloutParent returns the parent whose rollout continues in sv, and sv's record there.
func (s *State) rolloutParent(sv *supervisor) (*supervisor, *Child) {
	if parent, c := s.parent(sv.record.Name); c != nil && c.inStep(stepNested) {
		return parent, c
	}
	return nil, nil
}

// NameOf returns the child that holds a name, or false.
func (s *State) NameOf(name string) (sup.Key, bool) { return s.names.Holder(name) }

// Names returns up to limit names that sort after the given one, and whether there are more.
func (s *State) Names(after string, limit int) (list []Named, more bool) {
	list = slices.DeleteFunc(s.allNames(), func(n Named) bool { return n.Name <= after })
	return append([]Named(nil), list[:min(limit, len(list))]...), len(list) > limit
}

func (s *State) allNames() (list []Named) {
	for _, name := range s.names.Sorted() {
		k, _ := s.names.Holder(name)
		list = append(list, Named{name, k})
	}
	return list
}

// MayAdvance reports whether Apply accepts an AdvanceSchedule for the scheduled child c. When that
// becomes true, the child is listed in Applied.Changed.
func (s *State) MayAdvance(c *Child) bool {
	return !c.Schedule.Paused && s.mayBeginRuns(c) && !s.awaitsOwnNode(c.Spec)
}

func (s *State) mayBeginRuns(c *Child) bool {
	return !s.onHold && s.Supervisor(c.Key.Supervisor).Status == sup.StatusRunning
}

// WasServer reports whether a node is a lost server that has not been replaced.
func (s *State) WasServer(n sup.NodeName) bool {
	return slices.ContainsFunc(s.former, func(f Former) bool { return slices.Contains(f.Lost, n) })
}
