package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// startSupervisor creates a supervisor and makes its children start, all at once or in order (S10). The request is done when
// the last init has returned (S12).
func (tx *txn) startSupervisor(key string, c *StartSupervisor) Result {
	name := c.Spec.Name
	if tx.createdOnce(c) {
		return stale()
	}
	if p := tx.mayStart(&c.Spec); p != nil {
		return refused(p)
	}
	if sv := tx.supervisors.Get(name); sv != nil {
		tx.forget(sv)
	}
	tx.treeStarting(c.Spec)
	tx.beginStart(c.Spec, &Supervisor{Name: name, Home: c.Home, Once: c.Once, Op: &Op{Starters: keys(key)}})
	return Result{Status: Pending}
}

// createdOnce reports whether a create-once manifest has already been created.
func (s *State) createdOnce(c *StartSupervisor) bool {
	_, made := slices.BinarySearch(s.once, c.Spec.Name)
	return c.Once && made
}

// beginStart begins a supervisor's start.
func (tx *txn) beginStart(spec sup.Spec, rec *Supervisor) {
	children := spec.Children
	spec.Children = nil
	rec.Spec, rec.Created, rec.Status, rec.StartedAt, rec.rev = &spec, tx.index, sup.StatusStarting, tx.wall, tx.rev
	rec.Op.Kind, rec.Op.Left, rec.Op.Rest = OpStarting, len(children), children
	sv := newSupervisor(rec)
	sv.children.Reserve(len(children))
	tx.supervisors.Add(sv)
	tx.running++
	tx.touch(sv)
	if len(children) > tx.room {
		tx.growing = append(tx.growing, sv)
	}
	tx.pruneNames(rec.Name, children)
	tx.assignNames(rec.Name, children...)
	tx.addInitialChildren(sv)
}

func (s *State) mayStart(spec *sup.Spec) *sup.Problem {
	if p := mayRun(spec); p != nil {
		return p
	}
	if sv := s.supervisors.Get(spec.Name); sv != nil && sv.record.Status != sup.StatusStopped {
		return s.duplicateSupervisor(sv.record)
	}
	if s.running+spec.Supervisors() > MaxSupervisors {
		return s.quota(spec.Name, "", "supervisors", MaxSupervisors)
	}
	if p := s.mayName(spec.Name, spec.Children, ""); p != nil {
		return p
	}
	return s.mayHave(spec.Name, spec)
}

// mayHave refuses children that a supervisor may not have, at any depth.
func (s *State) mayHave(n sup.Name, spec *sup.Spec) *sup.Problem {
	if len(spec.Children) > MaxChildren {
		return s.quota(n, "", "children of a supervisor", MaxChildren)
	}
	ids := make(map[sup.ChildID]bool, len(spec.Children))
	for i := range spec.Children {
		c := &spec.Children[i]
		if ids[c.ID] {
			return s.duplicateChild(n, c.ID)
		}
		ids[c.ID] = true
		if p := s.maySub(n, c); p != nil {
			return p
		}
	}
	return nil
}

// addChild appends a child to the start order (S6) and queues its start.
func (tx *txn) addChild(sv *supervisor, spec sup.ChildSpec) *Child {
	return tx.queueStart(sv, tx.newChild(sv, &spec))
}

// newChild appends a child's record without starting it.
func (tx *txn) newChild(sv *supervisor, spec *sup.ChildSpec) *Child {
	rec := tx.edit(sv)
	rec.NextOrder++
	c := &Child{Key: sup.Key{Supervisor: rec.Name, Child: spec.ID}, Spec: spec, Order: rec.NextOrder, rev: tx.rev}
	if spec.Schedule != nil {
		c.Schedule = &ScheduleState{Revision: tx.index}
		sv.scheduled++
	}
	sv.children.Add(c)
	sv.replicas.add(c)
	tx.releaseStaleNames(c)
	tx.assignNames(rec.Name, *spec)
	if c.IsSupervisor() {
		sv.subs++
	}
	tx.attachCheckpoint(sv, c)
	return c
}

// startDone ends a start.
func (tx *txn) startDone(sv *supervisor) {
	rec := tx.edit(sv)
	op := rec.Op
	rec.Op, rec.Status, rec.StartedAt = nil, sup.StatusRunning, tx.wall
	if i, made := slices.BinarySearch(tx.once, rec.Name); rec.Once && !made {
		tx.once = slices.Insert(slices.Clone(tx.once), i, rec.Name)
	}
	tx.emit(sup.Event{Type: sup.EventSupervisorStarted, Supervisor: rec.Name})
	for _, key := range op.Starters {
		tx.complete(key, &Outcome{Supervisor: rec.Name, Changes: op.Changes})
	}
	tx.noteSchedules(sv)
	tx.treeStarted(rec.Name)
	tx.subStarted(sv)
}

// countInitDone decrements the number of children for which a starting supervisor waits.
func (tx *txn) countInitDone(sv *supervisor) {
	if !sv.record.starting() {
		return
	}
	if sv.record.Op != tx.countedOp {
		tx.countedOp = new(*sv.record.Op)
	}
	tx.countedOp.Left--
	tx.edit(sv).Op = tx.countedOp
}

// abandonStart abandons a child's first start. This fails the supervisor's start (S12) or the
// start_child request (S31).
func (tx *txn) abandonStart(sv *supervisor, c *Child, p *sup.Problem) {
	switch {
	case sv.record.starting():
		tx.undoStart(sv, p)
		return
	case c.Part == PartStarts && c.Swap != nil:
		tx.revertChild(sv, c, p)
		return
	}
	tx.finishPart(sv, c, explained(p, tx.text("; the child was not added")))
	tx.drop(sv, sv.children.Get(c.Key.Child), p)
	if c.inStep(StepActive) { // a new dependency
		tx.failRollout(sv, p)
	}
	tx.startChildFailed(sv, c)
}

// undoStart stops the started children in reverse order, removes the supervisor and fails its start
// with p.
func (tx *txn) undoStart(sv *supervisor, p *sup.Problem) {
	op := sv.record.Op
	tx.stopAll(sv, string(p.Code), &Op{Kind: OpStopping, Starters: op.Starters, Problem: p, Remove: true})
}

// runQueue carries out the requests that waited for an operation, in order, until one of them begins another.
func (tx *txn) runQueue(sv *supervisor) {
	for sv.record.Op == nil && len(sv.record.Queue) > 0 && !sv.inTransition() {
		rec := tx.edit(sv)
		q := rec.Queue[0]
		rec.Queue = rec.Queue[1:]
		res := tx.runQueued(sv, q)
		if res.Status != Pending {
			tx.settle(q.Key, res)
		}
	}
	if len(sv.record.Queue) == 0 && sv.record.Queue != nil {
		tx.edit(sv).Queue = nil
	}
}

func keys(key string) []string {
	if key == "" {
		return nil
	}
	return []string{key}
}
