package model

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// A child that is a supervisor has a Sup of its own, SUP/ID. For its parent it is one child that is on no node: Placed while its
// initial children start, Running when they do, Stopping until its tree is down.

func (ch *Child) isSup() bool { return ch.Spec.Supervisor != nil }

// startSub starts a sub-supervisor with its initial children and an empty window, replacing the
// record of its last run (S37).
func (ch *Child) startSub() {
	c, spec := ch.sup.c, *ch.Spec.Supervisor
	spec.Name, spec.Selector = ch.sup.Name.Sub(ch.Spec.ID), cmp.Or(spec.Selector, ch.sup.Spec.Selector)
	c.Sups = slices.DeleteFunc(c.Sups, func(x *Sup) bool { return x.Name == spec.Name })
	ch.State, ch.due = Placed, false
	ch.own = c.beginStart(spec, ch)
	ch.own.advance()
}

// stopSub stops the child's supervisor (S13), unless it is about to stop anyway.
func (ch *Child) stopSub() {
	reason := ch.farewell
	ch.farewell = ""
	if s := ch.own; s != nil && s.Op != stopping { // nil if it has not started and its stop is deferred
		if reason == "" {
			reason = sup.ReasonShutdown
		}
		s.beginStop(reason, sup.CodeSupervisorStopped)
		s.advance()
	}
}

// subStarted tells the parent that all initial children of a supervisor run.
func (s *Sup) subStarted() {
	if s.up != nil {
		s.up.ran()
		s.up.sup.advance()
	}
}

// subStopped notifies the parent that a sub-supervisor has stopped. An unrequested stop after a
// successful start is an exit with the reason shutdown.
func (s *Sup) subStopped() {
	if s.up == nil {
		return
	}
	ch, p := s.up, s.up.sup
	ch.own = nil
	p.touch()
	if !p.inOrder() && (p.Op != stopping || p.together()) {
		s.c.unorderedStops = append(s.c.unorderedStops, p.Name)
	}
	switch {
	case ch.State == Stopping:
		followed := ch.then
		ch.ended(sup.ExitShutdown)
		p.stopped(ch, followed)
	case s.undo:
		ch.ended(sup.ExitError)
		p.initFailed(ch, s.failed, "")
	default:
		if ch.State == Placed {
			ch.ran()
		}
		ch.ended(sup.ExitShutdown)
		p.exited(ch, sup.ExitShutdown, "")
	}
	if ch.due && !p.inOrder() && p.child(ch.Spec.ID) == ch {
		ch.want()
	}
	p.advance()
}

// byParent reports whether a supervisor is starting because its tree is restarting. No request can
// then fail because a node is missing (S19) or lost (S16).
func (s *Sup) byParent() bool {
	return s.Op == starting && s.up != nil && (s.up.Started || s.up.sup.byParent())
}

// answerTree completes the requests that wait for a child, or for a restarting tree that it blocks.
// A requested start continues (S12, S31).
func (ch *Child) answerTree(code sup.Code) {
	ch.answer(code)
	if s := ch.sup; s.byParent() {
		s.up.answerTree(code)
	}
}

// lacksNode reports whether the leader found no eligible node for the child, or for a child of its
// restarting tree.
func (ch *Child) lacksNode() bool {
	if ch.own == nil || ch.State != Placed {
		return ch.State == Wanted && ch.Unplaceable
	}
	return slices.ContainsFunc(ch.own.Children, (*Child).lacksNode)
}

// adoptOrder lists the sub-supervisors that started in this entry as the FSM does, since no rule orders independent
// subtrees. The events show whether those of a group started in order (S10).
func (c *Cluster) adoptOrder(st *fsm.State) {
	var names []sup.Name
	for s := range st.Supervisors() {
		names = append(names, s.Name)
	}
	isNew := func(s *Sup) bool { return s.up != nil && s.created == c.Index }
	started := slices.DeleteFunc(slices.Clone(c.Sups), func(s *Sup) bool { return !isNew(s) })
	slices.SortFunc(started, func(a, b *Sup) int { return slices.Index(names, a.Name) - slices.Index(names, b.Name) })
	for i, s := range c.Sups {
		if isNew(s) {
			c.Sups[i], started = started[0], started[1:]
		}
	}
}
