package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// The bounds of tree.Attempts.
const (
	maxFailedAttempts = 10
	maxAttemptImages  = 4
	maxFailureDetail  = 256
)

// recordFailedApply adds the pending manifest of a top-level supervisor to its history as an apply that p has ended.
func (tx *txn) recordFailedApply(n sup.Name, p *sup.Problem) {
	t := tx.trees.Get(n)
	if t == nil || t.Pending == nil || len(t.Revisions) == 0 || !tx.has(feature.RecordedFailures) {
		return
	}
	a := &attempt{Code: p.Code}
	if p.Child != "" {
		a.Child = p.Supervisor.Sub(p.Child)
	}
	if p.Code != sup.CodeInitFailed { // that detail quotes the program's output
		a.Detail = truncate(p.Detail, maxFailureDetail)
	}
	tx.addAttempt(tx.editTree(n), a)
}

// recordRecovery notes that the pending manifest has succeeded after a failed apply, unless a new revision shows that.
func (tx *txn) recordRecovery(t *tree) {
	if t.lastApplyFailed() {
		tx.addAttempt(t, &attempt{})
	}
}

func (tx *txn) addAttempt(t *tree, a *attempt) {
	a.Revision, a.Wall, a.By = t.lastRevision().Number, tx.wall, t.By
	a.Images = imagesOf(t.Pending)
	a.Images = slices.Clone(a.Images[:min(len(a.Images), maxAttemptImages)])
	attempts := append(slices.Clip(t.Attempts), a)
	first := len(attempts)
	for failures := 0; first > 0 && failures < maxFailedAttempts; first-- {
		if attempts[first-1].hasFailed() {
			failures++
		}
	}
	t.Attempts = slices.Clone(attempts[first:])
}
