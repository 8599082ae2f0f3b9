package fsm

import (
	"fmt"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// treeStarting prepares the tree for a start from a manifest. Declared children inherit their
// checkpoints after an intensity stop; all others are shelved until the outcome is known.
func (tx *txn) treeStarting(spec sup.Spec) {
	t := tx.ensureTree(spec.Name)
	if t == nil {
		return
	}
	t.Pending, t.By = &spec, tx.by
	tx.markEdited(t.Name)
	if t.Keeping {
		return
	}
	inherited := t.inherited(tx.expanded(&spec))
	for _, d := range t.detached.takeIf(func(d *detachedCheckpoint) bool { return !inherited[d.Key] }) {
		t.shelved.put(d)
	}
}

// CheckpointWarnings reports the retained checkpoints that treeStarting would discard for spec.
func (s *State) CheckpointWarnings(spec *sup.Spec) []string {
	t, lost := s.trees.Get(spec.Name), 0
	if t == nil || s.Supervisor(spec.Name).Status != sup.StatusStopped {
		return nil
	}
	inherited := t.inherited(s.expanded(spec))
	for d := range t.detached.All() {
		if !inherited[d.Key] {
			lost++
		}
	}
	if lost == 0 {
		return nil
	}
	return []string{fmt.Sprintf("starting the stopped supervisor %s from a manifest deletes %d of its checkpoints; "+
		"`supnode sup resume %[1]s` keeps them", spec.Name, lost)}
}

// treeStarted discards the retained data after a successful start.
func (tx *txn) treeStarted(n sup.Name) {
	t := tx.editTree(n)
	if t == nil {
		return
	}
	tx.finishManifest(t, !t.Resuming)
	t.Stopped, t.Retains, t.Resuming, t.Keeping = nil, false, false, false
	t.retained, t.retainedBytes, t.shelved = nil, 0, checkpointSet{}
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
	if t.Retains {
		return
	}
	t.Retains = true
	t.retain(tx.childrenToRetain(sv)...)
}

// childrenToRetain returns copies of the children of sv that a resume would start.
func (s *State) childrenToRetain(sv *supervisor) (children []*Child) {
	for c := range sv.children.All() {
		if !c.Final && c.Why != WhyTerminate && c.Spec.Restart != sup.Temporary {
			children = append(children, &Child{
				Spec: s.asNamed(c), Own: c.Own, OnDemand: c.OnDemand, Halted: c.Halted || c.Why == WhyHalt,
				Schedule: s.retainedSchedule(c),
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
	switch {
	case t == nil:
		return
	case !t.Retains || t.Stopped == nil && failedStart:
		tx.dropTree(rec.Name)
		return
	case t.Stopped == nil:
		t.Stopped = rec
		return
	case !t.inherits():
		t.detached = checkpointSet{}
	}
	for d := range t.shelved.All() {
		t.detached.put(d)
	}
	t.shelved, t.Resuming, t.Keeping = checkpointSet{}, false, false
	if failedStart {
		previous := *t.Stopped
		previous.Stopped = tx.nextTicket()
		tx.supervisors.Add(newSupervisor(&previous))
		tx.stopped = append(tx.stopped, rec.Name)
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
		st.record(&RunRecord{Status: sup.RunSkipped, ScheduledAt: st.Queued, EndedAt: s.wallMilli(), Skipped: 1, Cause: causeDequeued}, s.version)
	}
	st.Queued, st.NextSpec, st.DueSince = 0, nil, 0
	return st
}
