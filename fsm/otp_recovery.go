package fsm

import sup "github.com/supnode/supnode/supervisor"

// A child is Recovering in two cases: it is a dynamic child that has returned because its stopped
// supervisor started again, or it is an actor that has exited to roll back unsaved changes. Until its init
// succeeds, its failures neither count towards the restart intensity nor remove it, because either could
// cost saved state.

// returnChild starts the new record c of a starting supervisor in the place of a retained child.
func (tx *txn) returnChild(sv *supervisor, c *Child, old returnFlags) {
	c.Own, c.OnDemand = old.Own, old.OnDemand
	c.Returned = old.Dynamic && !sv.record.hasTemplate()
	if old.Halted {
		tx.halt(sv, c)
		return
	}
	c.Recovering = old.Dynamic && c.Schedule == nil && !sv.record.Spec.Strategy.InOrder()
	c = tx.queueStart(sv, c)
	// A resume waits for one attempt, because its caller expects the children to run. So does the start
	// of a child with dependencies, because only a first start waits until they are ready.
	t := tx.trees.Get(sv.record.Name)
	awaited := t.startMode() == startResume || len(c.Spec.After) > 0
	if tx.isIsolatedKey(sv, c) || c.Recovering && !awaited {
		c.waiveFirstStart()
		tx.countInitDone(sv)
	}
}

// keepReturning retries the failed first start of a returning child, or of a worker of a returning
// sub-supervisor, and lets the supervisor's start continue without it. It reports false for other children.
func (tx *txn) keepReturning(sv *supervisor, c *Child, p *sup.Problem) bool {
	if !c.Recovering && (c.IsSupervisor() || c.Due) { // no retry of c alone can help
		return false
	}
	// Find the Recovering child: c itself, or a sub-supervisor above c whose start waits for c.
	parent, returning := sv, c
	for returning != nil && !returning.Recovering && parent.record.starting() {
		parent, returning = tx.parent(parent.record.Name)
	}
	if returning == nil || !returning.Recovering || returning.Part != partNone {
		return false
	}
	if !returning.Started() {
		tx.editChild(parent, returning).waiveFirstStart()
		tx.countInitDone(parent)
	}
	tx.answerStartWaiters(parent, tx.Child(returning.Key), explained(p, "; it will be retried"))
	c = tx.editSlot(sv, sv.children.Get(c.Key.Child)) // the leader examines it again
	if c.isDown() {
		tx.retryUncounted(sv, c, nil)
	}
	return true
}

// retryUncounted restarts a failed child alone, after its backoff, without charging the restart intensity.
func (tx *txn) retryUncounted(sv *supervisor, c *Child, avoid []sup.NodeName) *Child {
	c = tx.queueRecovery(sv, c, avoid...)
	tx.applyBackoff(c, c.backoff())
	tx.avoidFailingNode(c)
	return c
}

// rollBack restarts an actor that has discarded its memory. It reports false if the child was going to
// stop or stay down anyway, in which case the exit is an ordinary one.
func (tx *txn) rollBack(sv *supervisor, c *Child, detail string) bool {
	if action := sv.exitActionOf(c, sup.ExitError, otherExit); c.Phase == Stopping || action != exitCrash && action != exitRemove {
		return false
	}
	since := c.Since
	c = tx.free(sv, c, sup.ExitError, detail)
	c.Recovering, c.LastExit.RolledBack = true, true
	tx.restartPaced(sv, c, since)
	return true
}

// claimReturned answers the first start_child that repeats the returned child c. A program that adds its
// children at every start thus gets no duplicate_child error.
func (tx *txn) claimReturned(sv *supervisor, key string, c *Child) Result {
	c = tx.editChild(sv, c)
	c.Returned = false
	if c.Schedule == nil && (c.Wants || c.Due || c.Phase == Placed) {
		tx.retryPlacement(tx.await(sv, c, key, untilRunning))
		return Result{Status: Pending}
	}
	return Result{Status: OK, Outcome: &Outcome{Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Incarnation: c.Inc.Token()}}
}
