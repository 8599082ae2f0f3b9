package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// ResumeSupervisor starts a stopped top-level supervisor with the children and checkpoints that it
// had when it stopped.
type ResumeSupervisor struct {
	Name sup.Name `cbor:"1,keyasint"`
}

// PurgeSupervisor deletes a stopped top-level supervisor with its checkpoints and manifest history.
type PurgeSupervisor struct {
	Name sup.Name `cbor:"1,keyasint"`
}

// treeStarting prepares the tree for a start from a manifest. Declared children inherit their
// checkpoints after an intensity stop; all others are shelved until the outcome is known.
func (tx *txn) treeStarting(spec sup.Spec) {
	t := tx.ensureTree(spec.Name)
	if t == nil {
		return
	}
	t.Pending = &spec
	tx.markEdited(t.Name)
	inherited := t.inherited(&spec)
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
	inherited := t.inherited(spec)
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

// inherited returns the children of spec that would continue with their retained checkpoints.
func (t *tree) inherited(spec *sup.Spec) keySet {
	if !t.inherits() || t.detached.Len() == 0 {
		return nil
	}
	return keySet{}.add(t.Name, spec)
}

// inherits reports whether the start in progress continues with the retained checkpoints.
func (t *tree) inherits() bool { return t.Resuming || t.Stopped != nil && t.Stopped.Exceeded }

// treeStarted discards the retained data after a successful start.
func (tx *txn) treeStarted(n sup.Name) {
	t := tx.editTree(n)
	if t == nil {
		return
	}
	tx.finishManifest(t, !t.Resuming)
	t.Stopped, t.Retains, t.Resuming = nil, false, false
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

func (t *tree) retain(children ...*Child) {
	t.retained = append(t.retained, children...)
	for _, c := range children {
		t.retainedBytes += childSize(c.Spec)
		if c.Schedule != nil {
			t.retainedBytes += recordOverhead * int64(len(c.Schedule.History))
		}
	}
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
	t.shelved, t.Resuming = checkpointSet{}, false
	if failedStart {
		previous := *t.Stopped
		previous.Stopped = tx.nextTicket()
		tx.supervisors.Add(newSupervisor(&previous))
		tx.stopped = append(tx.stopped, rec.Name)
	}
}

// retainedSpec returns the manifest that a resume starts.
func (t *tree) retainedSpec() sup.Spec {
	spec := *t.Stopped.Spec
	spec.Children = make([]sup.ChildSpec, len(t.retained))
	for i, c := range t.retained {
		spec.Children[i] = *c.Spec
	}
	return spec
}

func (tx *txn) resumeSupervisor(key string, c *ResumeSupervisor) Result {
	if p := tx.checkStopped("resume", c.Name); p != nil {
		return refused(p)
	}
	t := tx.editTree(c.Name)
	if t == nil {
		return refused(notRetained(c.Name))
	}
	spec, old := t.retainedSpec(), t.Stopped
	if tx.running+spec.Supervisors() > MaxSupervisors {
		return refused(tx.quota(c.Name, "", "supervisors", MaxSupervisors))
	}
	if p := tx.mayName(c.Name, spec.Children, ""); p != nil {
		return refused(p)
	}
	t.Resuming = true
	tx.markEdited(c.Name)
	tx.forget(tx.supervisors.Get(c.Name))
	// Adding the children brings the counter back to its old value, so no id is reused (S34).
	next := old.NextOrder - min(old.NextOrder, uint64(len(spec.Children)))
	tx.beginStart(spec, &Supervisor{Name: c.Name, Home: old.Home, Once: old.Once, NextOrder: next, Op: &Op{Starters: keys(key)}})
	return Result{Status: Pending}
}

// addInitialChild adds a child of a starting supervisor. remaining counts it and those after it.
func (tx *txn) addInitialChild(sv *supervisor, spec *sup.ChildSpec, remaining int) {
	t := tx.trees.Get(sv.record.Name)
	if t == nil || !t.Resuming {
		tx.queueStart(sv, tx.newChild(sv, spec))
		return
	}
	old, c := t.retained[len(t.retained)-remaining], tx.newChild(sv, spec)
	if old.Schedule != nil {
		c.Schedule = old.Schedule.clone()
		tx.disarm(c.Schedule)
	}
	c.Own, c.OnDemand = old.Own, old.OnDemand
	if old.Halted {
		tx.halt(sv, c)
	} else {
		tx.queueStart(sv, c)
	}
}

func (tx *txn) purgeSupervisor(c *PurgeSupervisor) Result {
	if p := tx.checkStopped("purge", c.Name); p != nil {
		return refused(p)
	}
	tx.dropTree(c.Name)
	for _, n := range slices.Clone(tx.stopped) {
		if within(n, c.Name) {
			tx.forget(tx.supervisors.Get(n))
		}
	}
	return done(c.Name, "")
}

// checkTopLevel refuses an operation on a missing or nested supervisor.
func (s *State) checkTopLevel(verb string, n sup.Name) *sup.Problem {
	switch {
	case !s.has(feature.RetainedTrees):
		return &sup.Problem{Code: sup.CodeOlderNodes, Supervisor: n, Detail: fmt.Sprintf(
			"cannot %s supervisor %q: this requires state version 3; run `supnode cluster upgrade` first", verb, n)}
	case s.Supervisor(n) == nil:
		return s.supervisorNotFound(n)
	case topLevel(n) != n:
		return &sup.Problem{Code: sup.CodeInvalidSpec, Supervisor: n, Detail: fmt.Sprintf(
			"cannot %s the nested supervisor %q; use its top-level supervisor %q", verb, n, topLevel(n))}
	}
	return nil
}

func (s *State) checkStopped(verb string, n sup.Name) *sup.Problem {
	if p := s.checkTopLevel(verb, n); p != nil {
		return p
	}
	if status := s.Supervisor(n).Status; status != sup.StatusStopped {
		return &sup.Problem{Code: sup.CodeConflict, Supervisor: n, Detail: fmt.Sprintf(
			"cannot %s supervisor %q: it is %s, not stopped", verb, n, status)}
	}
	return nil
}

func notRetained(n sup.Name) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNotRetained, Supervisor: n, Detail: fmt.Sprintf("no data is retained for supervisor %q: "+
		"it was evicted, or the supervisor stopped before the cluster was upgraded; start it from its manifest", n)}
}
