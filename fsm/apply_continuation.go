package fsm

import "math"

// Applying an entry must be quick (F1). The loss of a node or the start of a supervisor therefore
// handles at most Entry.Most children per entry, and continues with CarryOn. The remaining work is
// in the state (member.lost and Op.Rest), so any leader can finish it.

// entryBudget returns an entry's budget of children. A limit of 0 means unlimited.
func entryBudget(most int) int {
	if most <= 0 {
		return math.MaxInt
	}
	return most
}

// Unfinished reports whether CarryOn has work to do.
func (s *State) Unfinished() bool { return s.lostSlots > 0 || len(s.growing) > 0 }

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
	for tx.childBudget > 0 {
		sv := tx.nextIncomplete() // in the order of their creation
		if sv == nil {
			break
		}
		tx.addInitialChildren(sv)
		tx.advanceAll()
	}
	return Result{Status: OK}
}
