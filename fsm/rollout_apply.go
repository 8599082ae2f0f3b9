package fsm

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// An apply has two phases, both driven by the state so that any leader can continue them. First,
// removed and changed children stop: in reverse start order, or as a rolling update if they are
// independent. Then the manifest is adopted, and new and changed children start. The apply ends
// when their inits have returned or failed.

// applyManifest creates a supervisor or updates it to match a manifest.
func (tx *txn) applyManifest(key string, c *ApplyManifest) Result {
	if p := tx.checkETag(c); p != nil {
		return refused(p)
	}
	sv := tx.supervisors.Get(c.Spec.Name)
	if sv == nil || sv.record.Status == sup.StatusStopped {
		res := tx.startFromManifest(key, startApply, &StartSupervisor{Spec: c.Spec, Home: c.Home})
		if res.Status == Pending {
			sv = tx.supervisors.Get(c.Spec.Name)
			tx.editOp(sv).Changes = tx.expanded(&c.Spec).Creation()
		}
		return res
	}
	if p := tx.mayApply(sv, tx.expanded(&c.Spec)); p != nil {
		return refused(p)
	}
	return tx.submitApply(sv, Queued{Key: key, ApplyManifest: c, By: tx.by})
}

// beginApply begins an apply. No other operation is running, except one blocked on placement, which the
// apply takes over.
func (tx *txn) beginApply(sv *supervisor, key, by string, c *ApplyManifest) Result {
	spec := tx.expanded(&c.Spec)
	if c.Scaled != nil {
		sv.keepMemberSpecs(spec.Children)
		tx.reopenGaps(c)
	}
	changes, p := tx.changes(sv, spec)
	if p = cmp.Or(tx.checkETag(c), p); p != nil {
		return refused(p)
	}
	if tx.has(feature.Rollouts) && c.Scaled == nil { // scaling must not declare manually assigned names
		tx.adoptMembership(sv, spec.Children)
		changes = tx.withCorrections(sv, spec, sv.withRetries(spec, changes))
	}
	tx.treeApplying(sv, c.Spec, by)
	if len(changes) == 0 {
		switch {
		case sv.record.applying(): // the unfinished apply of the same manifest decides
		case c.Scaled != nil:
			tx.treeScaled(sv.record.Name, *c.Scaled, true)
		default:
			tx.treeApplied(sv.record.Name, true)
			tx.edit(sv).Mixed = false
			if r := sv.record.Rollout; r != nil && r.Status != sup.RolloutSucceeded {
				tx.edit(sv).Rollout = nil // the failed rollout has been superseded
			}
			tx.clearNestedFailures(sv)
		}
		return Result{Status: OK, Outcome: &Outcome{Supervisor: sv.record.Name, Changes: changes}}
	}
	tx.markEdited(sv.record.Name)
	if c.Scaled == nil {
		tx.noteAttempted(sv, spec, changes)
	}
	parts := make(map[sup.ChildID]Part, len(changes))
	for _, ch := range changes {
		switch ch.Action {
		case sup.ChangeStop:
			parts[ch.Child] = PartGone
		case sup.ChangeRestart:
			parts[ch.Child] = PartReplaced
		}
	}
	next, waits, subtrees := *spec, tx.blockingChild(sv), tx.subtreesToRoll(sv, spec, changes)
	op := &Op{Kind: OpApplying, Next: &next, Changes: changes, Waiters: keys(key), Singly: tx.has(feature.RollingUpdates) && !next.Strategy.InOrder()}
	op.Scaled = c.Scaled
	tx.edit(sv).Op = op
	sv.replicas.noteOp(op)
	for c := range sv.children.All() {
		if c.Part == PartStarts { // left by the apply that this one takes over
			op.Left++
		}
	}
	switch {
	case waits == nil:
	case waits.Wants:
		tx.queueStart(sv, tx.cancelStart(sv, waits))
	case parts[waits.Key.Child] == 0: // a descendant is pending, and the apply does not affect it
		tx.retryPlacement(waits)
	}
	if tx.has(feature.Rollouts) {
		tx.beginApplyRollout(sv, parts, subtrees, c.Force)
	}
	for _, c := range slices.Collect(sv.children.All()) {
		part := parts[c.Key.Child]
		if c.Why == WhyTerminate && !sv.record.simple() {
			part = PartGone // recreated if the manifest lists it
		}
		if part != 0 {
			tx.assignPart(sv, c, part)
		}
	}
	tx.pairLegacyHeirs(sv)
	return Result{Status: Pending}
}

// assignPart marks a child to be stopped by the apply.
func (tx *txn) assignPart(sv *supervisor, c *Child, part Part) {
	tx.finishPart(sv, c, nil)
	c = sv.children.Get(c.Key.Child)
	swap := tx.swap(c)
	c = tx.editChild(sv, tx.cancelStart(sv, c))
	c.Part, c.Swap = part, swap
	tx.setMoveTarget(c, "")
	if c.Why != 0 && c.Why != WhyTerminate { // a stop is in progress or deferred
		c.Why = WhyChange
	}
	if part == PartGone {
		c = tx.answerStartWaiters(sv, c, tx.removedByApply(c.Key))
		if c.Phase == Unplaced && c.Why == 0 {
			tx.drop(sv, c, nil)
		}
	}
}

// handleApplyExit handles the exit, for any reason, of a child that the apply is stopping.
func (tx *txn) handleApplyExit(sv *supervisor, c *Child) {
	switch {
	case sv.inRollingUpdate():
		tx.beginReplacement(sv, c)
	case c.Part == PartGone:
		tx.drop(sv, c, tx.removedByApply(c.Key))
	}
}

// stepApply advances an apply and reports whether its stop phase is complete. The cursor is the
// Order of the last child still awaited; later children have stopped.
func (tx *txn) stepApply(sv *supervisor) bool {
	switch op := sv.record.Op; {
	case op.Next == nil:
		return true
	case op.Singly && sv.record.hasSteps():
		return false
	case op.Singly:
		all := tx.advanceLegacyUpdate(sv)
		if all && sv.record.Op.Next != nil {
			tx.adoptManifest(sv)
		}
		return all
	case op.Cursor == 0 && sv.record.simple():
		tx.stopReplaced(sv)
	}
	for c := range sv.downTo(0) {
		if c.Phase != Unplaced && c.stoppedByApply() {
			tx.stopAtCursor(sv, c, WhyChange)
			return false
		}
	}
	tx.adoptManifest(sv)
	return true
}

// stopReplaced concurrently stops the simple_one_for_one children that an apply replaces (S13).
func (tx *txn) stopReplaced(sv *supervisor) {
	for _, c := range sv.replaced() {
		if c.Phase == Placed || c.Phase == Running {
			tx.stopSlot(sv, c, WhyChange)
		}
	}
}

// adoptManifest ends the first phase of an apply: the new manifest takes effect, also for running
// children.
func (tx *txn) adoptManifest(sv *supervisor) {
	rec, op := tx.edit(sv), tx.editOp(sv)
	next := *op.Next
	op.Next, op.Cursor = nil, 0
	made, selector := rec.Spec.ChildTemplate, rec.selector() // the previous template and selector
	spec := next
	spec.Children = nil
	if spec.Name.Depth() > 1 {
		spec.Name = "" // as in the parent's manifest
	}
	rec.Spec = &spec
	if rec.rolling() {
		tx.adoptPolicies(sv, next.Children)
	}
	in := rec.intensity()
	for !in.Waits() && len(rec.Stamps) > 0 && rec.Stamps[len(rec.Stamps)-1] > tx.clock { // drop delayed restarts
		rec.Stamps = rec.Stamps[:len(rec.Stamps)-1]
	}
	if len(rec.Stamps) > in.MaxRestarts { // keep the newest
		rec.Stamps = rec.Stamps[len(rec.Stamps)-in.MaxRestarts:]
	}
	if rec.simple() {
		tx.applyTemplate(sv, len(made.Args))
	} else {
		tx.arrange(sv, next.Children)
	}
	if rec.selector() != selector {
		tx.passSelector(sv)
	}
	tx.updateNames(sv, &next)
}

// applyTemplate rebuilds stopped simple_one_for_one children from the new template. args is the number of
// arguments that came from the old one.
func (tx *txn) applyTemplate(sv *supervisor, args int) {
	for _, c := range sv.replaced() {
		own := make([][]byte, 0, len(c.Spec.Args)-args)
		for _, a := range c.Spec.Args[args:] {
			own = append(own, a)
		}
		spec := sv.record.Spec.ChildTemplate.Make(c.Key.Child, own)
		tx.replace(sv, c, &spec)
	}
}

// arrange gives the children the specs and order of a manifest, adding those that are missing.
func (tx *txn) arrange(sv *supervisor, specs []sup.ChildSpec) {
	moved, i := false, 0 // moved is set if the order differs from the manifest's
	for c := range sv.children.All() {
		moved = moved || c.Key.Child != specs[i].ID
		i++
	}
	for i := range specs {
		switch c := sv.children.Get(specs[i].ID); {
		case c == nil && specs[i].Schedule != nil:
			tx.addChild(sv, specs[i])
		case c == nil:
			tx.awaitStartInApply(sv, tx.addChild(sv, specs[i]))
		case c.Schedule != nil:
			tx.updateSchedule(sv, c, &specs[i])
		case c.Part == PartReplaced:
			tx.replace(sv, c, &specs[i])
		case c.Spec.PerNode && len(c.Spec.RestartFields(specs[i])) > 0:
			tx.updateSkipped(sv, c, &specs[i])
		}
	}
	if moved {
		tx.reorder(sv, specs)
	}
}

// reorder gives the children the order of a manifest, which names all of them (S6).
func (tx *txn) reorder(sv *supervisor, specs []sup.ChildSpec) {
	rec := tx.edit(sv)
	children := newSupervisor(rec).children
	for i := range specs {
		c := tx.editChild(sv, sv.children.Get(specs[i].ID))
		rec.NextOrder++
		c.Order = rec.NextOrder
		children.Add(c)
	}
	sv.children = children // no Order has decreased, so dueFrom remains valid
}

// replaced returns the children that an apply stopped in order to restart them.
func (sv *supervisor) replaced() (children []*Child) {
	for c := range sv.children.All() {
		if c.Part == PartReplaced {
			children = append(children, c)
		}
	}
	return children
}

// replace restarts a stopped child with a new spec, without counting the restart (S16).
func (tx *txn) replace(sv *supervisor, c *Child, spec *sup.ChildSpec) {
	tx.awaitStartInApply(sv, tx.queueRestart(sv, tx.setSpec(sv, c, spec)))
}

// awaitStartInApply makes the apply wait for a child to start.
func (tx *txn) awaitStartInApply(sv *supervisor, c *Child) {
	tx.editChild(sv, c).Part = PartStarts
	tx.editOp(sv).Left++
}

// finishApply ends an apply and answers its requests.
func (tx *txn) finishApply(sv *supervisor) {
	rec := tx.edit(sv)
	op := rec.Op
	tx.finishRollout(sv, op.Problem)
	rec.Op = nil
	tx.markEdited(rec.Name)
	tx.markUnsynced(sv)
	if op.Scaled != nil {
		tx.treeScaled(rec.Name, *op.Scaled, op.Problem == nil)
	} else {
		tx.treeApplied(rec.Name, op.Problem == nil)
		changed := rec.Rollout != nil && rec.Rollout.Done > 0 && rec.Name.Depth() == 1 && tx.has(feature.PartialApplies)
		rec.Mixed = op.Problem != nil && (rec.Mixed || changed) && !tx.has(feature.DerivedVersions)
	}
	o := Outcome{Supervisor: rec.Name, Changes: op.Changes}
	if op.Problem != nil {
		what := tx.missed(op.Missed)
		if op.Problem.Code == sup.CodeRolloutCancelled {
			what = "; children that were already replaced keep their new specs"
		} else if op.Early {
			what = tx.endedEarly()
		}
		o = Outcome{Supervisor: rec.Name, Child: op.Problem.Child, Problem: explained(op.Problem, what)}
	}
	for _, key := range op.Waiters {
		tx.complete(key, &o)
	}
}

// abortApply fails an apply that is interrupted by the stop of its supervisor.
func (tx *txn) abortApply(sv *supervisor, op *Op, p *sup.Problem) {
	if op == nil || op.Kind != OpApplying && op.Kind != OpRestarting {
		return
	}
	for _, key := range op.Waiters {
		tx.complete(key, &Outcome{Supervisor: sv.record.Name, Problem: p})
	}
}

// ResolveRollback returns the apply that a rollback would perform now.
func (s *State) ResolveRollback(c *Rollback) (*ApplyManifest, *sup.Problem) {
	if c.Revision == 0 {
		return nil, sup.InvalidSpec([]sup.FieldError{{Location: "revision", Message: "revision numbers start at 1"}})
	}
	if p := s.checkTopLevel("roll back", c.Name); p != nil {
		return nil, p
	}
	spec, p := s.Manifest(c.Name, c.Revision)
	if p != nil {
		return nil, p
	}
	return &ApplyManifest{Spec: spec, Home: s.Home(c.Name), IfMatch: c.IfMatch, Force: c.Force}, nil
}

func (tx *txn) rollback(key string, c *Rollback) Result {
	apply, p := tx.ResolveRollback(c)
	if p != nil {
		return refused(p)
	}
	return tx.applyManifest(key, apply)
}
