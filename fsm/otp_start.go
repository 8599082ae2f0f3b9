package fsm

import (
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// startSupervisor creates a supervisor and makes its children start, all at once or in order (S10). The request is done when
// the last init has returned (S12).
func (tx *txn) startSupervisor(key string, c *StartSupervisor) Result {
	return tx.startFromManifest(key, c.mode(), c)
}

// startFromManifest begins the start of a top-level supervisor. mode decides what it takes over from a
// stopped supervisor of the same name.
func (tx *txn) startFromManifest(key string, mode startMode, c *StartSupervisor) Result {
	name := c.Spec.Name
	if tx.createdOnce(c) {
		return stale()
	}
	spec := tx.expanded(&c.Spec)
	if p := tx.mayStart(spec); p != nil {
		return refused(p)
	}
	rec := &Supervisor{Name: name, Home: c.Home, Once: c.Once, Op: &Op{Starters: requestKeys(key)}}
	plan := startPlan{spec: *spec}
	if t := tx.keptTree(mode, name); t == nil {
		if p := tx.mayReplace(&c.Spec); p != nil {
			return refused(p)
		}
		mode = startNew
	} else {
		var p *sup.Problem
		plan, p = tx.admitStart(t, mode, &c.Spec)
		if p != nil {
			return refused(p)
		}
		if len(plan.returning) > 0 || !tx.has(feature.SavedState) { // otherwise generated IDs begin at child_1
			rec.NextOrder = t.firstOrder(&plan.spec)
		}
	}
	if sv := tx.supervisors.Get(name); sv != nil {
		tx.forget(sv)
	}
	tx.treeStarting(mode, c.Spec, &plan.spec)
	tx.beginStart(plan, rec)
	return Result{Status: Pending}
}

// beginStart begins a supervisor's start.
func (tx *txn) beginStart(plan startPlan, rec *Supervisor) {
	spec, children := plan.spec, plan.spec.Children
	spec.Children = nil
	if tx.has(feature.SavedState) {
		rec.Op.Returning = plan.returning
	}
	rec.Spec, rec.Created, rec.Status, rec.StartedAt, rec.rev = &spec, tx.index, sup.StatusStarting, tx.wall, tx.rev
	rec.Op.Kind, rec.Op.Left, rec.Op.Rest = opStarting, len(children), children
	sv := newSupervisor(rec)
	ordered.Reserve(&sv.children, len(children))
	for i := range children {
		sv.expectSpec(&children[i], tx.options)
	}
	ordered.Add(&tx.supervisors, sv)
	tx.running++
	tx.forgetFailedStart(rec.Name)
	tx.touch(sv)
	if len(children) > tx.childBudget {
		tx.growing = append(tx.growing, sv) // later entries add the remaining children
	}
	tx.pruneNames(rec.Name, children)
	tx.assignNames(rec.Name, children...)
	tx.addInitialChildren(sv)
}

// startDone ends a supervisor's start in the ordinary way. If a newer manifest takes over, replaceStart
// ends it instead.
func (tx *txn) startDone(sv *supervisor) {
	outcome := startSucceeded
	if sv.record.startProblem() != nil && tx.has(feature.SavedState) {
		outcome = startIncomplete
	}
	tx.endStart(sv, outcome)
}

// startProblem returns the problem that the waiting requests get if the start ends now, or nil.
func (rec *Supervisor) startProblem() *sup.Problem {
	if rec.Op.Problem == nil && rec.Op.Left > 0 && rec.Spec.Compose {
		return rolloutCancelled(rec.Name, " by a later request; its services go on starting")
	}
	return rec.Op.Problem
}

// endStart makes a starting supervisor run, and answers the requests that wait for its start.
func (tx *txn) endStart(sv *supervisor, outcome startOutcome) {
	rec := tx.edit(sv)
	op, p := rec.Op, rec.startProblem()
	rec.Op, rec.Status, rec.StartedAt = nil, sup.StatusRunning, tx.wall
	if i, made := slices.BinarySearch(tx.once, rec.Name); rec.Once && !made {
		tx.once = slices.Insert(slices.Clone(tx.once), i, rec.Name)
	}
	tx.emit(sup.Event{Type: sup.EventSupervisorStarted, Supervisor: rec.Name})
	for _, key := range op.Starters {
		tx.complete(key, &Outcome{Supervisor: rec.Name, Changes: op.Changes, Problem: p})
	}
	tx.noteSchedules(sv)
	tx.treeStarted(rec.Name, outcome)
	tx.subStarted(sv)
}

// abandonStart abandons a child's first start. This fails the supervisor's start (S12) or the
// start_child request (S31).
func (tx *txn) abandonStart(sv *supervisor, c *Child, p *sup.Problem) {
	if tx.keepReturning(sv, c, p) || tx.keepService(sv, c, p) {
		return
	}
	switch {
	case sv.record.starting():
		tx.undoStart(sv, p)
		return
	case c.Part == PartStarts && c.Swap != nil:
		tx.revertChild(sv, c, p)
		return
	}
	outcome := tx.text("; the child was not added")
	if c.Spec.PerNode {
		tx.markUnsynced(sv)
	}
	if c.Spec.PerNode && !sv.isUnpaired(c) { // an unpaired set is removed again (S50a)
		outcome = tx.text("; it will be retried")
	}
	tx.finishPart(sv, c, explained(p, outcome))
	tx.drop(sv, sv.children.Get(c.Key.Child), p)
	if c.inStep(stepActive) { // a new dependency
		tx.failRollout(sv, p)
	}
	tx.startChildFailed(sv, c)
}

// undoStart stops the started children in reverse order, removes the supervisor and fails its start
// with p.
func (tx *txn) undoStart(sv *supervisor, p *sup.Problem) {
	op := sv.record.Op
	if len(op.Changes) > 0 && tx.has(feature.FailedStarts) { // only a start by an apply has Changes
		tx.recordFailedStart(sv, p)
		tx.recordFailedApply(sv.record.Name, p)
	}
	tx.stopAll(sv, string(p.Code), &Op{Kind: opStopping, Starters: op.Starters, Problem: p, Remove: true})
}

// addInitialChildren adds as many initial children to a starting supervisor as the entry's budget
// allows.
func (tx *txn) addInitialChildren(sv *supervisor) {
	op := tx.editOp(sv)
	n := max(min(len(op.Rest), tx.childBudget), 0)
	now := op.Rest[:n]
	op.Rest = op.Rest[n:]
	returning := op.Returning
	if !tx.has(feature.SavedState) {
		returning = tx.trees.Get(sv.record.Name).legacyReturning()
	}
	if len(op.Rest) == 0 {
		op.Rest, op.Returning = nil, nil
	}
	tx.childBudget -= n
	schedules := tx.retainedSchedules(sv.record.Name)
	for i := range now { // without replicas, the records share their specs with the manifest history
		c := tx.newChild(sv, &now[i])
		// The returning children are the last initial children, so their flags are indexed from the end.
		if remaining := len(op.Rest) + n - i; remaining <= len(returning) {
			if old := schedules[now[i].ID]; old != nil {
				c.Schedule = old.Schedule.clone()
				tx.disarm(c.Schedule, gapStopped)
			}
			tx.returnChild(sv, c, returning[len(returning)-remaining])
			continue
		}
		tx.queueStart(sv, c)
		tx.inheritSchedule(sv.children.Get(now[i].ID), schedules[now[i].ID])
	}
}
