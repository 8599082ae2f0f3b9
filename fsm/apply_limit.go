package fsm

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// A bug can keep a supervisor changing forever. Every replica would then hang in the same entry, so the
// steps of advanceAll are limited per tree. One step handles all children of a supervisor; only
// sub-supervisors and chains of dependencies need further steps, so the limit grows with those. The limit
// is the same in every cluster version, because an earlier release never finishes such an entry.
const (
	maxSteps       = 1 << 16
	stepsPerRecord = 64      // further steps for each supervisor that changes and its children with after
	uncountedSteps = 1 << 10 // keeps the accounting out of ordinary entries
)

// stepBudget counts the steps of one advanceAll. It depends only on replicated state and the order
// of the steps, so every replica reaches the limit at the same point.
type stepBudget struct {
	total     int
	completed int               // requests that had completed at the last step
	used      map[sup.Name]int  // steps by top-level supervisor, less the stepsPerRecord that it was granted
	allowed   map[sup.Name]bool // supervisors whose stepsPerRecord have been granted
	exceeded  map[sup.Name]bool // trees that have reached the limit
}

// chargeStep accounts for a step of sv. Once the tree of sv reaches the limit, chargeStep stops its
// top-level supervisor. It also stops sv directly, because a sub-supervisor that keeps changing would
// never let the ordered stop of the tree reach it.
func (tx *txn) chargeStep(b *stepBudget, sv *supervisor) {
	b.total++
	if b.total <= uncountedSteps {
		return
	}
	if b.exceeded == nil {
		b.exceeded = map[sup.Name]bool{}
	}
	if n := len(tx.applied.Completed); b.used == nil || n != b.completed { // each queued request has its own budget
		b.completed, b.used, b.allowed = n, map[sup.Name]int{}, map[sup.Name]bool{}
	}
	name := sv.record.Name
	top := TopLevel(name)
	if !b.allowed[name] {
		b.allowed[name] = true
		b.used[top] -= stepsPerRecord * (1 + sv.replicas.dependents)
	}
	switch b.used[top]++; {
	case b.used[top] > 2*maxSteps:
		panic(fmt.Sprintf("fsm: apply: supervisor %q keeps changing although it was stopped", name))
	case b.used[top] <= maxSteps && !b.exceeded[top]:
		return
	}
	b.exceeded[top] = true
	if root := tx.supervisors.Get(top); root != nil && tx.stopLooping(root) {
		tx.edit(root).Exceeded = true // as after too many restarts, a new start inherits the checkpoints
	}
	tx.stopLooping(sv)
}

// stopLooping begins to stop sv, unless that has happened already, and reports whether it did.
func (tx *txn) stopLooping(sv *supervisor) bool {
	if sv.record.stopping() || sv.record.Status == sup.StatusStopped {
		return false
	}
	tx.stop(sv, sup.ReasonStepLimitExceeded, nil)
	return true
}
