package fsm

import (
	"cmp"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// stepIndex lets a rollout advance without visiting every child at every entry. It is derived on
// demand and only narrows the search, so a restored replica makes the same decisions.
type stepIndex struct {
	// watched has at least the children that hold a turn or are queued and not running. editChild
	// adds to it.
	watched   map[sup.ChildID]struct{}
	queueFrom uint64 // no child with a lower Order is queued
	parallel  int    // at least the largest explicit max_parallel of a queued child
	gated     bool   // the manifest being applied has dependencies
}

func (sv *supervisor) indexSteps() *stepIndex {
	if sv.steps == nil {
		sv.steps = &stepIndex{watched: map[sup.ChildID]struct{}{}}
		sv.steps.gated = sv.inRollingUpdate() &&
			slices.ContainsFunc(sv.record.Op.Next.Children, func(c sup.ChildSpec) bool { return len(c.After) > 0 })
		for c := range sv.children.all() {
			sv.steps.watched[c.Key.Child] = struct{}{}
		}
	}
	return sv.steps
}

// advanceUngated is advanceRollout for children that do not depend on each other.
func (s *State) advanceUngated(sv *supervisor) {
	r, x := &rolloutScan{dependencies: s.dependenciesOf(sv)}, sv.steps
	failing := r.scanWatched(x)
	queue := sv.from(max(x.queueFrom, 1) - 1)
	for len(queue) > 0 && (queue[0] == nil || !queue[0].inStep(StepQueued)) {
		if queue[0] != nil {
			x.queueFrom = queue[0].Order
		}
		queue = queue[1:]
	}
	if len(queue)+r.active+r.suspended == 0 {
		s.finishSteps(sv)
		return
	}
	r.offerTurns(failing...)
	var disconnected []*Child
	for _, c := range queue {
		if r.active >= max(sv.maxConcurrent(), x.parallel, 1) {
			return
		}
		if c != nil && c.inStep(StepQueued) {
			c = sv.children.get(c.Key.Child) // a turn may have reallocated the rows
		}
		switch {
		case c == nil || !c.inStep(StepQueued):
		case s.unreachable(c):
			disconnected = append(disconnected, c)
		case c.Phase == Running:
			r.offerTurns(c)
		}
	}
	r.offerTurns(disconnected...)
}

// scanWatched counts the turns and returns the queued children that are reachable but not running.
func (r *rolloutScan) scanWatched(x *stepIndex) (failing []*Child) {
	edited := x.watched
	x.watched = map[sup.ChildID]struct{}{}
	for id := range edited { // any order: the result is counted or sorted
		switch c := r.sv.children.get(id); {
		case c == nil || c.Step == nil || c.inStep(StepDone):
			continue
		case c.inStep(StepQueued):
			x.queueFrom, x.parallel = min(x.queueFrom, c.Order), max(x.parallel, c.Step.Update.Parallel(0))
			if c.Phase == Running {
				continue
			}
			if !r.s.unreachable(c) {
				failing = append(failing, c)
			}
		case c.Turn.Suspended:
			r.suspended++
		default:
			r.active++
		}
		x.watched[id] = struct{}{}
	}
	slices.SortFunc(failing, func(a, b *Child) int { return cmp.Compare(a.Order, b.Order) })
	return failing
}
