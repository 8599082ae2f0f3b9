package fsm

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
)

// Pacing is the evaluation of turns, rollouts and dependencies. It happens once per entry, after its
// commands. The decision to stop another replica thus sees every crash that the entry reports, and the
// scan of the children is shared by the whole batch. The leader proposes an entry every heartbeat
// meanwhile (NeedsTicks), so min_healthy_time needs no timer.

// trackPacing registers a supervisor for pace if necessary.
func (tx *txn) trackPacing(sv *supervisor) {
	if !sv.paced && sv.needsPacing() {
		sv.paced, tx.paced = true, append(tx.paced, sv)
	}
}

// pace advances all supervisors that need pacing, in order of creation.
func (tx *txn) pace() {
	tx.paced = slices.DeleteFunc(tx.paced, func(sv *supervisor) bool {
		sv.paced = tx.supervisors.Get(sv.record.Name) == sv && sv.needsPacing()
		return !sv.paced
	})
	slices.SortFunc(tx.paced, func(a, b *supervisor) int {
		return cmp.Compare(ordered.Position(&tx.supervisors, a.record.Name), ordered.Position(&tx.supervisors, b.record.Name))
	})
	for _, sv := range tx.paced {
		tx.touch(sv)
	}
	tx.pacing = !tx.onHold
	tx.advanceAll()
	tx.pacing = false
}

// paceSupervisor ends and begins the turns of sv, and releases the children whose dependencies are ready.
// advance calls it at every step, but outside pace it only registers sv.
func (tx *txn) paceSupervisor(sv *supervisor) {
	tx.trackPacing(sv)
	if !tx.pacing || !sv.paced || sv.record.stopping() {
		return
	}
	tx.releaseTurns(sv)
	if sv.record.hasSteps() {
		tx.advanceRollout(sv)
	}
	if sv.record.hasTrials() {
		tx.endTrials(sv)
	}
	if sv.hasGatedStarts() {
		tx.gateStarts(sv)
	}
	tx.takeOverStalled(sv)
}
