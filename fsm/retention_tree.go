package fsm

import (
	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A tree follows the life of its top-level supervisor through four calls: treeStarting, treeStarted,
// treeStopping and treeStopped. A stop retains the children and their checkpoints. The next start
// deletes nothing until it has ended, so that it can be undone.

// treeStarting prepares the tree for a start from a manifest, with the children of spec. spec is the
// manifest together with the returning children. The checkpoints that those children do not inherit are
// shelved: set aside, to be deleted if the start succeeds and restored if it fails.
func (tx *txn) treeStarting(mode startMode, manifest sup.Spec, spec *sup.Spec) {
	t := tx.ensureTree(manifest.Name)
	if t == nil {
		return
	}
	t.Pending, t.By = &manifest, tx.by
	t.setStartMode(mode)
	t.HasKeys = false
	tx.markEdited(t.Name)
	if mode != startNew {
		tx.retainOmittedKeys(t, spec)
	}
	for _, d := range tx.discardedBy(t, mode, spec) {
		t.detached.take(d.Key)
		t.shelved.put(d)
	}
}

// discardedBy returns the checkpoints that a successful start with the children of spec deletes.
// From version 12 on, only a start of a new supervisor has any, and mayReplace ensures that they hold no state.
func (s *State) discardedBy(t *tree, mode startMode, spec *sup.Spec) (discarded []*detachedCheckpoint) {
	if mode == startKeep || mode == startApply && s.has(feature.LastingState) || t.detached.Len() == 0 {
		return nil
	}
	stoppedByCrashes := t.Stopped != nil && t.Stopped.Exceeded
	inherited := keySet{}
	if mode == startApply {
		t.addExpected(inherited, t.Name, spec)
	} else if stoppedByCrashes {
		inherited.add(t.Name, spec)
	}
	// A batch that has shut down by itself runs again from the beginning, and keeps only its keys.
	reruns := t.Completed && !stoppedByCrashes && spec.Strategy != sup.SimpleOneForOne
	for d := range t.detached.All() {
		if mode == startApply && d.isKeyOf(spec) {
			continue
		}
		if !inherited[d.Key] || reruns && d.Record == nil {
			discarded = append(discarded, d)
		}
	}
	return discarded
}

// isKeyOf reports whether d is a key of a sub-supervisor that the manifest declares. That supervisor may have lost
// its template, because a key can save its first state after checkNestedStrategies.
func (d *detachedCheckpoint) isKeyOf(manifest *sup.Spec) bool {
	return d.isKey() && nestedSpec(manifest, d.Key.Supervisor) != nil
}

// startOutcome is the way in which a start ends if the supervisor runs afterwards.
type startOutcome uint8

const (
	startSucceeded  startOutcome = iota
	startIncomplete              // a Compose project runs without some of its services
	startCorrected               // an apply has taken over
)

// treeStarted discards the retained data after a start. A start that did not succeed deletes checkpoints
// only if it asked for a new supervisor.
func (tx *txn) treeStarted(n sup.Name, outcome startOutcome) {
	t := tx.editTree(n)
	if t == nil {
		return
	}
	t.KeptRoutes = nil
	mode := t.startMode()
	if mode == startResume { // finishManifest does this for the other modes
		tx.claimRoutes(t)
	}
	lasts := tx.has(feature.LastingState)
	if mode == startApply && (outcome != startSucceeded || lasts) { // it may have shelved them before the upgrade
		tx.unshelveUnclaimed(t)
	}
	if mode == startNew && !lasts {
		t.removed = removedKeys{}
	}
	switch {
	case mode == startResume, outcome == startCorrected:
		tx.finishManifest(t, discardManifest)
	case mode == startKeep, outcome == startIncomplete:
		tx.finishManifest(t, recordManifest)
	default:
		tx.finishManifest(t, recordAndPrune)
	}
	t.clearStartMode()
	t.Stopped, t.Retains, t.Completed = nil, false, false
	t.retained, t.retainedBytes = nil, 0
	t.shelved = checkpointSet{}
}

// unshelveUnclaimed restores the shelved checkpoints whose paths have neither a child nor a newer
// checkpoint.
func (tx *txn) unshelveUnclaimed(t *tree) {
	for d := range t.shelved.All() {
		if tx.Child(d.Key) == nil && t.detached.Get(d.Key) == nil {
			t.detached.put(d)
		}
	}
}

// treeStopping records the children of a supervisor that is about to stop. An unfinished start does
// not replace the data retained before it.
func (tx *txn) treeStopping(sv *supervisor) {
	t := tx.editTree(sv.record.Name)
	if t != nil && !sv.record.starting() {
		tx.reconstructRevision(t, sv)
	}
	tx.markFinal(sv)
	if t == nil {
		return
	}
	tx.markEdited(t.Name)
	t.Pending = nil
	if t.Retains { // the data from before an unfinished start is still there
		return
	}
	t.Retains = true
	tx.keepRoutes(t, sv)
	t.retain(tx.childrenToRetain(sv)...)
}

// childrenToRetain returns copies of the children of sv that a resume would start.
func (s *State) childrenToRetain(sv *supervisor) (children []*Child) {
	for c := range sv.children.All() {
		if c.isRetainable() {
			children = append(children, &Child{
				Spec: s.specWithNames(c), Own: c.Own, OnDemand: c.OnDemand, Halted: c.Halted || c.Why == WhyHalt,
				Schedule: s.retainedSchedule(c), Finished: c.hasFinished() && s.has(feature.SavedState),
			})
		}
	}
	if op := sv.record.Op; op != nil {
		for i := range op.Rest {
			if op.Rest[i].Restart != sup.Temporary {
				children = append(children, &Child{Spec: &op.Rest[i]})
			}
		}
	}
	return children
}

// treeStopped completes the retained data when a stop ends. If the stop undid a failed start, the
// supervisor returns to the stopped state that it had before.
func (tx *txn) treeStopped(rec *Supervisor, failedStart bool) {
	t := tx.editTree(rec.Name)
	if failedStart || t != nil && t.Stopped != nil {
		tx.announce(deletion{path: sup.Key{Supervisor: rec.Name}, cause: causeFirstStart})
	}
	switch {
	case t == nil:
		return
	case !t.Retains || t.Stopped == nil && failedStart: // there is nothing to resume
		tx.dropTree(rec.Name)
		return
	case t.Stopped == nil: // an ordinary stop
		t.Stopped = rec
		tx.exemptKeys(t)
		return
	}
	// The stop has interrupted a start, so the data from before that start applies again.
	switch {
	case t.inherits():
	case tx.has(feature.LastingState): // its children may have claimed retained state
		t.detached.takeIf((*detachedCheckpoint).isTentative)
		tx.retainCheckpoints(t, func(d *detachedCheckpoint) bool { return t.shelved.Get(d.Key) != nil })
	default:
		t.detached = checkpointSet{}
	}
	for d := range t.shelved.All() {
		t.detached.put(d)
	}
	t.shelved = checkpointSet{}
	t.clearStartMode()
	if failedStart {
		previous := *t.Stopped
		previous.Stopped = tx.nextTicket()
		ordered.Add(&tx.supervisors, newSupervisor(&previous))
		tx.stopped = append(tx.stopped, rec.Name)
	}
	tx.exemptKeys(t)
}

// exemptKeys exempts the state of a stopped tree from eviction.
func (tx *txn) exemptKeys(t *tree) {
	if tx.has(feature.RetainedKeys) {
		tx.retainOmitted(t)
		t.HasKeys = tx.holdsKeys(t)
	}
}

// retainedSchedule returns the state with which a resume of the supervisor continues, or nil.
func (s *State) retainedSchedule(c *Child) *ScheduleState {
	if c.Schedule == nil {
		return nil
	}
	st := c.Schedule.clone()
	if st.Run != nil {
		if s.has(feature.RunRecords) {
			st.Run.Cause = "the supervisor stopped"
		}
		st.record(st.endRun(sup.RunCancelled, s.wallMilli()), s.version)
	}
	if st.Queued != 0 && s.has(feature.RunRecords) {
		skipped := &RunRecord{Status: sup.RunSkipped, ScheduledAt: st.Queued, EndedAt: s.wallMilli(), Skipped: 1, Cause: causeDequeued}
		st.record(skipped, s.version)
	}
	st.Queued, st.NextSpec, st.DueSince = 0, nil, 0
	return st
}
