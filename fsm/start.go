package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// startSupervisor creates a supervisor and makes its children start, all at once or in order (S10). The request is done when
// the last init has returned (S12).
func (s *State) startSupervisor(key string, c *StartSupervisor) Result {
	name := c.Spec.Name
	if s.createdOnce(c) {
		return stale()
	}
	if p := s.mayStart(&c.Spec); p != nil {
		return refused(p)
	}
	if sv := s.supervisors.get(name); sv != nil {
		s.forget(sv)
	}
	s.treeStarting(c.Spec)
	s.beginStart(c.Spec, &Supervisor{Name: name, Home: c.Home, Once: c.Once, Op: &Op{Starters: keys(key)}})
	return Result{Status: Pending}
}

// createdOnce reports whether a create-once manifest has already been created.
func (s *State) createdOnce(c *StartSupervisor) bool {
	_, made := slices.BinarySearch(s.once, c.Spec.Name)
	return c.Once && made
}

// beginStart begins a supervisor's start.
func (s *State) beginStart(spec sup.Spec, rec *Supervisor) {
	children := spec.Children
	spec.Children = nil
	rec.Spec, rec.Created, rec.Status, rec.StartedAt, rec.rev = &spec, s.index, sup.StatusStarting, s.wall, s.turn.rev
	rec.Op.Kind, rec.Op.Left, rec.Op.Rest = OpStarting, len(children), children
	sv := newSupervisor(rec)
	sv.children.reserve(len(children))
	s.supervisors.add(sv)
	s.running++
	s.touch(sv)
	if len(children) > s.turn.room {
		s.growing = append(s.growing, sv)
	}
	s.pruneNames(rec.Name, children)
	s.assignNames(rec.Name, children...)
	s.addInitialChildren(sv)
}

func (s *State) mayStart(spec *sup.Spec) *sup.Problem {
	if p := mayRun(spec); p != nil {
		return p
	}
	if sv := s.supervisors.get(spec.Name); sv != nil && sv.record.Status != sup.StatusStopped {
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
func (s *State) addChild(sv *supervisor, spec sup.ChildSpec) *Child {
	return s.queueStart(sv, s.newChild(sv, &spec))
}

// newChild appends a child's record without starting it.
func (s *State) newChild(sv *supervisor, spec *sup.ChildSpec) *Child {
	rec := s.edit(sv)
	rec.NextOrder++
	c := &Child{Key: sup.Key{Supervisor: rec.Name, Child: spec.ID}, Spec: spec, Order: rec.NextOrder, rev: s.turn.rev}
	if spec.Schedule != nil {
		c.Schedule = &ScheduleState{Revision: s.index}
		sv.scheduled++
	}
	sv.children.add(c)
	sv.replicas.add(c)
	s.releaseStaleNames(c)
	s.assignNames(rec.Name, *spec)
	if c.IsSupervisor() {
		sv.subs++
	}
	s.attachCheckpoint(sv, c)
	return c
}

// startDone ends a start.
func (s *State) startDone(sv *supervisor) {
	rec := s.edit(sv)
	op := rec.Op
	rec.Op, rec.Status, rec.StartedAt = nil, sup.StatusRunning, s.wall
	if i, made := slices.BinarySearch(s.once, rec.Name); rec.Once && !made {
		s.once = slices.Insert(slices.Clone(s.once), i, rec.Name)
	}
	s.emit(sup.Event{Type: sup.EventSupervisorStarted, Supervisor: rec.Name})
	for _, key := range op.Starters {
		s.complete(key, &Outcome{Supervisor: rec.Name, Changes: op.Changes})
	}
	s.noteSchedules(sv)
	s.treeStarted(rec.Name)
	s.subStarted(sv)
}

// countInitDone decrements the number of children for which a starting supervisor waits.
func (s *State) countInitDone(sv *supervisor) {
	if !sv.record.starting() {
		return
	}
	if sv.record.Op != s.turn.countedOp {
		s.turn.countedOp = new(*sv.record.Op)
	}
	s.turn.countedOp.Left--
	s.edit(sv).Op = s.turn.countedOp
}

// abandonStart abandons a child's first start. This fails the supervisor's start (S12) or the
// start_child request (S31).
func (s *State) abandonStart(sv *supervisor, c *Child, p *sup.Problem) {
	switch {
	case sv.record.starting():
		s.undoStart(sv, p)
		return
	case c.Part == PartStarts && c.Swap != nil:
		s.revertChild(sv, c, p)
		return
	}
	s.finishPart(sv, c, explained(p, s.text("; the child was not added")))
	s.drop(sv, sv.children.get(c.Key.Child), p)
	if c.inStep(StepActive) { // a new dependency
		s.failRollout(sv, p)
	}
	s.startChildFailed(sv, c)
}

// undoStart stops the started children in reverse order, removes the supervisor and fails its start
// with p.
func (s *State) undoStart(sv *supervisor, p *sup.Problem) {
	op := sv.record.Op
	s.stopAll(sv, string(p.Code), &Op{Kind: OpStopping, Starters: op.Starters, Problem: p, Remove: true})
}

// runQueue carries out the requests that waited for an operation, in order, until one of them begins another.
func (s *State) runQueue(sv *supervisor) {
	for sv.record.Op == nil && len(sv.record.Queue) > 0 && !sv.inTransition() {
		rec := s.edit(sv)
		q := rec.Queue[0]
		rec.Queue = rec.Queue[1:]
		if res := s.runQueued(sv, q); res.Status != Pending {
			s.settle(q.Key, res)
		}
	}
	if len(sv.record.Queue) == 0 && sv.record.Queue != nil {
		s.edit(sv).Queue = nil
	}
}

func keys(key string) []string {
	if key == "" {
		return nil
	}
	return []string{key}
}
