package fsm

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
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
	isScaling := c.Scaled != nil
	if isScaling {
		sv.keepMemberSpecs(spec.Children)
		tx.reopenGaps(c)
	}
	changes, refusal := tx.changes(sv, spec)
	if p := cmp.Or(tx.checkETag(c), refusal); p != nil {
		return refused(p)
	}
	if tx.has(feature.Rollouts) && !isScaling { // scaling must not declare manually assigned names
		tx.adoptMembership(sv, spec.Children)
		tx.adoptImplied(sv, spec)
		changes = tx.withCorrections(sv, spec, sv.withRetries(spec, changes))
	}
	tx.treeApplying(sv, c.Spec, by)
	if len(changes) == 0 {
		tx.finishUnchangedApply(sv, c)
		return Result{Status: OK, Outcome: &Outcome{Supervisor: sv.record.Name, Changes: changes}}
	}
	tx.markEdited(sv.record.Name)
	if !isScaling {
		tx.noteAttempted(sv, spec, changes)
	}
	op := &Op{Kind: opApplying, Next: new(*spec), Changes: changes, Waiters: requestKeys(key), Scaled: c.Scaled}
	op.Listening = c.Listening
	op.Singly = tx.has(feature.RollingUpdates) && !spec.Strategy.InOrder()
	tx.beginStopPhase(sv, op, c.Force)
	return Result{Status: Pending}
}

// finishUnchangedApply records the success of an apply that has nothing to change.
func (tx *txn) finishUnchangedApply(sv *supervisor, c *ApplyManifest) {
	const succeeded = true
	switch {
	case sv.record.applying(): // a blocked apply of the same manifest records the outcome when it ends
	case c.Scaled != nil:
		tx.treeScaled(sv.record.Name, *c.Scaled, succeeded)
	default:
		tx.treeApplied(sv.record.Name, succeeded)
		tx.edit(sv).Mixed = false
		if r := sv.record.Rollout; r != nil && r.Status != sup.RolloutSucceeded {
			tx.edit(sv).Rollout = nil // the failed rollout has been superseded
		}
		tx.clearNestedFailures(sv)
	}
}

// beginStopPhase makes the apply op the supervisor's operation, and marks the children that it stops.
func (tx *txn) beginStopPhase(sv *supervisor, op *Op, force bool) {
	// blocked and subtrees depend on the operation that op takes over, if any, so they are read first.
	blocked := tx.blockingChild(sv)
	subtrees := tx.subtreesToRoll(sv, op.Next, op.Changes)

	tx.edit(sv).Op = op
	sv.replicas.noteOp(op)
	for c := range sv.children.All() {
		if c.Part == PartStarts { // left by the apply that this one takes over
			op.Left++
		}
	}
	parts := partsOf(op.Changes)
	switch {
	case blocked == nil:
	case blocked.Wants: // the blocked child becomes due, and asks for a node again in the second phase
		tx.queueStart(sv, tx.cancelStart(sv, blocked))
	case parts[blocked.Key.Child] == partNone: // a descendant is pending, and the apply does not affect it
		tx.retryPlacement(blocked)
	}
	if tx.has(feature.Rollouts) {
		tx.beginApplyRollout(sv, parts, subtrees, force)
	}
	tx.terminateDisplaced(sv, op.Next)
	for _, c := range slices.Collect(sv.children.All()) {
		part := parts[c.Key.Child]
		if c.Why == WhyTerminate && !sv.record.hasTemplate() {
			part = partGone // recreated if the manifest lists it
		}
		if part != partNone {
			tx.assignPart(sv, c, part)
		}
	}
	tx.pairLegacyHeirs(sv)
	if p := tx.checkRelocations(sv); p != nil {
		tx.failRollout(sv, p)
	}
}

// terminateDisplaced terminates the one-off commands whose IDs a manifest needs. If the apply replaced
// them like other children, a revert would run them again. A command may hold the checkpoint of an
// earlier child with its ID, so the checkpoint stays at the path.
func (tx *txn) terminateDisplaced(sv *supervisor, next *sup.Spec) {
	commands := sv.oneOffs()
	if len(commands) == 0 {
		return
	}
	taken := takenIDs(next)
	for _, c := range commands {
		if taken[c.Key.Child] {
			tx.terminate(noRequest, &TerminateChild{Key: c.Key}, keepingData)
		}
	}
}

// partsOf returns the parts of the children that changes removes or replaces.
func partsOf(changes []sup.Change) map[sup.ChildID]Part {
	parts := make(map[sup.ChildID]Part, len(changes))
	for _, ch := range changes {
		switch ch.Action {
		case sup.ChangeStop:
			parts[ch.Child] = partGone
		case sup.ChangeRestart:
			parts[ch.Child] = partReplaced
		}
	}
	return parts
}

// assignPart marks a child to be stopped by the apply.
func (tx *txn) assignPart(sv *supervisor, c *Child, part Part) {
	tx.finishPart(sv, c, nil)
	c = sv.children.Get(c.Key.Child)
	swap := tx.saveForRevert(c)
	c = tx.editChild(sv, tx.cancelStart(sv, c))
	c.Part, c.Swap = part, swap
	tx.setMoveTarget(c, "")
	staysStopped := swap != nil && swap.Stays
	if c.Why != whyNone && c.Why != WhyTerminate && (!staysStopped || c.Phase == Unplaced) { // a stop is in progress or deferred
		c.Why = whyChange
	}
	if part == partGone {
		c = tx.answerStartWaiters(sv, c, tx.removedByApply(c.Key))
		if c.Phase == Unplaced && c.Why == whyNone {
			tx.drop(sv, c, nil)
		}
	}
}

// handleApplyExit handles the exit, for any reason, of a child that the apply is stopping.
func (tx *txn) handleApplyExit(sv *supervisor, c *Child) {
	switch {
	case sv.inRollingUpdate():
		tx.beginReplacement(sv, c)
	case c.Part == partGone:
		tx.drop(sv, c, tx.removedByApply(c.Key))
	}
}

// stepApply advances an apply and reports whether its stop phase is complete. The cursor is the
// Order of the last child still awaited; later children have stopped.
func (tx *txn) stepApply(sv *supervisor) bool {
	switch op := sv.record.Op; {
	case op.Next == nil: // the manifest has been adopted, or the apply has failed
		return true
	case sv.inRollingUpdate() && sv.record.hasSteps():
		return false
	case sv.inRollingUpdate():
		complete := tx.advanceLegacyUpdate(sv) // also waits for the children that have no step
		if complete && sv.record.Op.Next != nil {
			tx.adoptManifest(sv)
		}
		return complete
	case op.Cursor == 0 && sv.record.hasTemplate():
		tx.stopReplaced(sv)
	}
	for c := range sv.downTo(0) { // from the cursor back to the first child
		if c.Phase != Unplaced && c.stoppedByApply() {
			tx.stopAtCursor(sv, c, whyChange)
			return false
		}
	}
	tx.adoptManifest(sv)
	return true
}

// stopReplaced concurrently stops the simple_one_for_one children that an apply replaces (S13).
func (tx *txn) stopReplaced(sv *supervisor) {
	for _, c := range sv.childrenToReplace() {
		if c.Phase == Placed || c.Phase == Running {
			tx.stopSlot(sv, c, whyChange)
		}
	}
}

// finishApply ends an apply and answers its requests.
func (tx *txn) finishApply(sv *supervisor) {
	if sv.record.Op.Early {
		tx.returnParked(sv, false)
		tx.returnRelocated(sv)
	}
	rec := tx.edit(sv)
	op, isRecorded := rec.Op, rec.isLooping() && !rec.rolling()
	tx.finishRollout(sv, op.Problem)
	rec.Op = nil
	if op.Early {
		tx.orderDependenciesFirst(sv)
	}
	tx.markEdited(rec.Name)
	tx.markUnsynced(sv)
	succeeded := op.Problem == nil
	if op.Scaled != nil {
		tx.treeScaled(rec.Name, *op.Scaled, succeeded)
	} else {
		if !succeeded && !isRecorded {
			tx.recordFailedApply(rec.Name, op.Problem)
		}
		tx.treeApplied(rec.Name, succeeded)
		rec.Mixed = !succeeded && tx.storesMixedAfterFailure(rec)
	}
	outcome := tx.applyOutcome(rec.Name, op)
	for _, key := range op.Waiters {
		tx.complete(key, outcome)
	}
}

// storesMixedAfterFailure returns Supervisor.Mixed after a failed apply. Only cluster version 4 sets it.
func (s *State) storesMixedAfterFailure(rec *Supervisor) bool {
	changedChildren := rec.Rollout != nil && rec.Rollout.Done > 0
	becameMixed := changedChildren && rec.Name.Depth() == 1 && s.has(feature.PartialApplies)
	return (rec.Mixed || becameMixed) && !s.has(feature.DerivedVersions)
}

// applyOutcome returns the answer to the requests of the finished apply op.
func (s *State) applyOutcome(n sup.Name, op *Op) *Outcome {
	var consequence string
	switch {
	case op.Problem == nil:
		return &Outcome{Supervisor: n, Changes: s.ReportedChanges(n, op.Changes)}
	case op.Problem.Code == sup.CodeRolloutCancelled:
		consequence = "; children that were already replaced keep their new specs"
	case op.Early:
		consequence = s.endedEarly()
	default:
		consequence = s.missedSuffix(op.Missed)
	}
	return &Outcome{Supervisor: n, Child: op.Problem.Child, Problem: explained(op.Problem, consequence)}
}

// abortApply fails the requests of an apply or rolling restart that the stop of its supervisor
// interrupts. op may be nil or of another kind.
func (tx *txn) abortApply(sv *supervisor, op *Op, p *sup.Problem) {
	if op == nil || op.Kind != opApplying && op.Kind != opRestarting {
		return
	}
	for _, key := range op.Waiters {
		tx.complete(key, &Outcome{Supervisor: sv.record.Name, Problem: p})
	}
}

// resolveRollback returns the apply that a rollback would perform now.
func (s *State) resolveRollback(c *Rollback) (*ApplyManifest, *sup.Problem) {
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
	if current, missing := s.Manifest(c.Name, 0); missing == nil {
		if spec, _, p = KeepProtection(&spec, &current); p != nil {
			return nil, p
		}
	}
	if rec := s.Supervisor(c.Name); rec != nil && rec.Spec.Origin != nil && s.has(feature.ExplicitProjects) {
		spec.Origin = rec.Spec.Origin // it says who may deploy the app, and is no part of a release
	}
	return &ApplyManifest{Spec: spec, Home: s.Home(c.Name), IfMatch: c.IfMatch, Force: c.Force, Listening: c.Listening}, nil
}

func (tx *txn) rollback(key string, c *Rollback) Result {
	apply, p := tx.resolveRollback(c)
	if p != nil {
		return refused(p)
	}
	return tx.applyManifest(key, apply)
}
