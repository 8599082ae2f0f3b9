package fsm

import (
	"fmt"
	"math"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Applying an entry must be quick (F1). The loss of a node or the start of a supervisor therefore
// handles at most Entry.Most children per entry, and continues with CarryOn. The remaining work is
// in the state (member.lost and Op.Rest), so any leader can finish it.

// CarryOn continues work that did not fit into earlier entries: freeing lost slots, then adding
// initial children.
type CarryOn struct{}

// entryBudget returns an entry's budget of children. A limit of 0 means unlimited.
func entryBudget(most int) int {
	if most <= 0 {
		return math.MaxInt
	}
	return most
}

// Unfinished reports whether CarryOn has work to do.
func (s *State) Unfinished() bool { return s.unfreed > 0 || len(s.growing) > 0 }

// nextIncomplete returns the next supervisor with initial children left to add, or nil.
func (tx *txn) nextIncomplete() *supervisor {
	for len(tx.growing) > 0 && !tx.hasChildrenToAdd(tx.growing[0]) {
		tx.growing = tx.growing[1:]
	}
	if len(tx.growing) == 0 {
		return nil
	}
	return tx.growing[0]
}

// hasChildrenToAdd reports whether a supervisor still exists and has initial children left to add.
func (s *State) hasChildrenToAdd(sv *supervisor) bool {
	return sv.record.hasUnaddedChildren() && s.supervisors.Get(sv.record.Name) == sv
}

func (tx *txn) continueBatch() Result {
	if !tx.Unfinished() {
		return stale()
	}
	for _, m := range tx.members {
		tx.freeSome(m)
	}
	for tx.room > 0 {
		sv := tx.nextIncomplete() // in the order of their creation
		if sv == nil {
			break
		}
		tx.addInitialChildren(sv)
		tx.advanceAll()
	}
	return Result{Status: OK}
}

// hasUnaddedChildren reports whether a starting supervisor has initial children left to add.
func (rec *Supervisor) hasUnaddedChildren() bool { return rec.starting() && len(rec.Op.Rest) > 0 }

// addInitialChildren adds as many initial children to a starting supervisor as the entry's budget
// allows.
func (tx *txn) addInitialChildren(sv *supervisor) {
	op := tx.editOp(sv)
	n := max(min(len(op.Rest), tx.room), 0)
	now := op.Rest[:n]
	op.Rest = op.Rest[n:]
	if len(op.Rest) == 0 {
		op.Rest = nil
	}
	tx.room -= n
	for i := range now { // the records share their specs with the manifest history
		tx.addInitialChild(sv, &now[i], len(op.Rest)+n-i)
	}
}

// prospectsOfContinuation predicts the placements for a CarryOn.
func (s *State) prospectsOfContinuation(most int) (prospects []Prospect) {
	left := entryBudget(most)
	for _, m := range s.members {
		if m.lost.len() > 0 && left > 0 {
			slots := s.nextLost(&m.lost, left)
			left -= len(slots)
			prospects = append(prospects, s.prospectsOfSlots(slots, m.node.Losses[0].Crash)...)
		}
	}
	for _, sv := range s.growing {
		if left <= 0 {
			break
		}
		if s.hasChildrenToAdd(sv) && !sv.record.Spec.Strategy.InOrder() { // otherwise they start in order
			initial := sv.prospectsOfInitial(sv.record.Op.Rest, left)
			left -= len(initial)
			prospects = append(prospects, initial...)
		}
	}
	return prospects
}

// isLost reports whether a slot is held by an ended session.
func (s *State) isLost(c *Child) bool {
	if s.unfreed == 0 || c.Node == "" {
		return false
	}
	m := s.member(c.Node)
	return m.indexOf(c) == &m.lost
}

// missing returns the problem for a child that does not exist or has not been added yet.
func (s *State) missing(sv *supervisor, k sup.Key) *sup.Problem {
	if sv.record.hasUnaddedChildren() && slices.ContainsFunc(sv.record.Op.Rest, func(c sup.ChildSpec) bool { return c.ID == k.Child }) {
		return busy(fmt.Sprintf("child %q of supervisor %q has not been added yet because the supervisor is still starting; try again in a moment", k.Child, k.Supervisor), 0)
	}
	return s.childNotFound(k)
}
