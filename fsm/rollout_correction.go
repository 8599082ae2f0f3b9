package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A routed child may take an hour to start. An apply that changes it waits only as long as a start is
// protected, and then takes over (S55a).

const correctedManifest = " because a newer manifest was applied"

// correctStart ends the start or the rollout of a top-level supervisor, if the newest queued apply changes a
// routed child that is still starting.
func (tx *txn) correctStart(sv *supervisor) {
	correction, found := tx.queuedCorrection(sv)
	if !found {
		return
	}
	correction.ApplyManifest = new(*correction.ApplyManifest)
	correction.ApplyManifest.IfMatch = "" // the end of the operation changes the etag
	tx.supersedeQueuedApplies(sv, correction.Key)
	p := rolloutCancelled(sv.record.Name, correctedManifest)
	if sv.record.rolling() {
		tx.edit(sv).Queue = append(slices.Clip(sv.record.Queue), correction)
		tx.cancelTree(sv, p)
		return
	}
	tx.editOp(sv).Problem = p
	tx.endStart(sv, true)
	t := tx.editTree(sv.record.Name)
	revisions := t.Revisions
	if res := tx.runQueued(sv, correction); res.Status != Pending {
		tx.settle(correction.Key, res)
	}
	t.Revisions = revisions // an apply that finds none records the current specs, which have never worked
	for _, c := range slices.Collect(sv.children.All()) {
		unaffected := c.Phase == Placed && c.Part == 0 && c.Step == nil
		if unaffected && !c.Started() && !sv.isService(c) {
			tx.editChild(sv, c).Ran = true // otherwise a failed start would remove it, and tell nobody
		}
	}
}

// queuedCorrection returns the newest queued apply, and whether it takes over from the operation in progress.
func (tx *txn) queuedCorrection(sv *supervisor) (newest Queued, found bool) {
	rec := sv.record
	if !tx.has(feature.PatientStarts) || tx.onHold {
		return newest, false
	}
	for _, q := range rec.Queue {
		if q.ApplyManifest != nil && q.ApplyManifest.Scaled == nil {
			newest = q
		}
	}
	starts := rec.starting() && !rec.hasUnaddedChildren() && rec.Op.Down == 0
	rolls := rec.applying() && rec.rolling()
	apply := newest.ApplyManifest
	if apply == nil || !starts && !rolls || tx.checkETag(apply) != nil {
		return newest, false
	}
	if pending := tx.trees.Get(rec.Name).Pending; pending != nil && len(pending.Diff(apply.Spec)) == 0 {
		return newest, false
	}
	if !apply.Spec.Compose && tx.hasProtectedStart(sv) { // the takeover would also end the starts of other children
		return newest, false
	}
	spec := tx.expanded(&apply.Spec)
	if len(tx.correctedChildren(sv, spec)) == 0 {
		return newest, false
	}
	_, refusal := tx.changes(sv, spec)
	return newest, refusal == nil
}

// supersedeQueuedApplies removes the applies from the queue, because they could bring back the start that a
// newer manifest has corrected. The request with the key except gets no answer.
func (tx *txn) supersedeQueuedApplies(sv *supervisor, except string) {
	for _, q := range tx.takeQueuedApplies(sv, func(*sup.Spec) bool { return true }) {
		if q.Key != except {
			tx.complete(q.Key, &Outcome{Supervisor: sv.record.Name, Problem: rolloutCancelled(sv.record.Name, correctedManifest)})
		}
	}
}

// cancelRepeatedApplies fails the queued applies that would begin a cancelled rollout of sv again.
func (tx *txn) cancelRepeatedApplies(sv *supervisor, p *sup.Problem) {
	if !tx.has(feature.ProtectedStarts) || !sv.record.applying() || !sv.record.isCancellingRollout() {
		return
	}
	cancelled := tx.trees.Get(sv.record.Name).Pending
	repeats := func(spec *sup.Spec) bool { return cancelled != nil && len(cancelled.Diff(*spec)) == 0 }
	for _, q := range tx.takeQueuedApplies(sv, repeats) {
		tx.complete(q.Key, &Outcome{Supervisor: sv.record.Name, Problem: p})
	}
}

// takeQueuedApplies removes and returns the queued applies of the selected manifests.
func (tx *txn) takeQueuedApplies(sv *supervisor, selected func(*sup.Spec) bool) (taken []Queued) {
	var others []Queued
	for _, q := range sv.record.Queue {
		if q.ApplyManifest != nil && selected(&q.ApplyManifest.Spec) {
			taken = append(taken, q)
		} else {
			others = append(others, q)
		}
	}
	tx.edit(sv).Queue = others
	return taken
}

// correctedChildren returns the children of sv that are, or contain, a routed child whose first start or
// update is in progress and which next changes or removes. next may be nil.
func (s *State) correctedChildren(sv *supervisor, next *sup.Spec) (corrected []*Child) {
	if sv == nil || sv.record.simple() || sv.busy()+sv.subs == 0 {
		return nil
	}
	var specs map[sup.ChildID]*sup.ChildSpec
	if next != nil {
		specs = specsByID(next)
	}
	for c := range sv.children.All() {
		if s.corrects(specs[c.Key.Child], c) {
			corrected = append(corrected, c)
		}
	}
	return corrected
}

func (s *State) corrects(next *sup.ChildSpec, c *Child) bool {
	if next == nil {
		next = &sup.ChildSpec{}
	}
	if c.IsSupervisor() {
		return len(s.correctedChildren(s.subtree(c), next.Supervisor)) > 0
	}
	if c.Phase != Placed || c.Spec.Route == nil || c.hasRunItsSpec() {
		return false
	}
	// A running child adopts a new route, but a start would keep waiting for the old port.
	return next.Route == nil || next.Route.Port != c.Spec.Route.Port || len(c.Spec.RestartFields(*next)) > 0
}

// withCorrections adds the restarts that the correction of a first start needs: those of the corrected
// children, and those of the children that have yet to start, for which the apply then waits.
func (s *State) withCorrections(sv *supervisor, spec *sup.Spec, changes []sup.Change) []sup.Change {
	if !s.has(feature.PatientStarts) || len(changes) == 0 {
		return changes
	}
	corrected := map[*Child]bool{}
	for _, c := range s.correctedChildren(sv, spec) {
		if !c.Started() {
			corrected[c] = true
		}
	}
	if len(corrected) == 0 {
		return changes
	}
	return sv.withRestarts(changes, func(c *Child) bool { return corrected[c] || c.awaitsFirstStart() })
}
