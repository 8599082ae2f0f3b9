package fsm

import sup "github.com/supnode/supnode/supervisor"

// A child that is stopped manually keeps its record and is marked Halted. It runs again only after
// a manual start or a new start of its supervisor (S47).

// stopChild stops a child without removing it. Like terminate_child it bypasses the operation
// queue, unless an apply is stopping the child.
func (tx *txn) stopChild(key string, c *StopChild) Result {
	sv, p := tx.liveSupervisor(c.Key.Supervisor)
	if p != nil {
		return refused(p)
	}
	if c.Now {
		tx.killChild(c.Key)
	}
	if child := sv.children.Get(c.Key.Child); child != nil && (child.stoppedByApply() || child.Why == whyChange || sv.awaitsApply(child)) {
		return tx.enqueue(sv, Queued{Key: key, StopChild: c})
	}
	return tx.haltChild(sv, key, c)
}

// haltChild executes a stop_child request that need not wait in the queue, or has left it.
func (tx *txn) haltChild(sv *supervisor, key string, c *StopChild) Result {
	child := sv.children.Get(c.Key.Child)
	switch {
	case child == nil:
		return refused(tx.childNotFound(c.Key))
	case child.Why == WhyTerminate:
		return refused(tx.terminated(c.Key))
	}
	child = tx.answerStartWaiters(sv, child, tx.stoppedManually(c.Key))
	if child.OnDemand { // messages must not undo an operator's stop
		child = tx.editChild(sv, child)
		sv.adoptCurrentSpec(child)
		child.OnDemand = false
	}
	switch {
	case child.Phase != Unplaced:
		tx.stopSlot(sv, child, WhyHalt)
		if c.Now {
			tx.killChild(c.Key)
		}
	case tx.onHold: // after a recovery the child may still run somewhere, so endHold completes the stop
		child = tx.editSlot(sv, tx.cancelStart(sv, child))
		child.Why = WhyHalt
	default:
		tx.halt(sv, child)
		return done(c.Key.Supervisor, c.Key.Child)
	}
	tx.await(sv, sv.children.Get(c.Key.Child), key, untilGone)
	return Result{Status: Pending}
}

// halt marks a free slot as manually stopped. This does not trigger auto_shutdown (S38) or block
// the supervisor's start.
func (tx *txn) halt(sv *supervisor, c *Child) {
	inFirstStart := !c.Started()
	tx.finishPart(sv, c, nil)
	c = tx.editSlot(sv, tx.cancelStart(sv, sv.children.Get(c.Key.Child)))
	c.Halted, c.Woken = true, false
	c.waiveFirstStart()
	if c.Schedule != nil {
		tx.pauseSchedule(tx.cancelRun(c))
	}
	if inFirstStart {
		tx.countInitDone(sv)
	}
}

// killChild kills a stopping child immediately, including its subtree (S48).
func (tx *txn) killChild(k sup.Key) {
	c := tx.Child(k)
	if c == nil || c.Phase != Stopping || c.Now {
		return
	}
	c = tx.editSlot(tx.supervisors.Get(k.Supervisor), c)
	c.Now = true
	if c.IsSupervisor() {
		tx.killChildren(tx.supervisors.Get(k.Supervisor.Sub(k.Child)))
	}
}

// killChildren makes a stopping supervisor kill all its children immediately.
func (tx *txn) killChildren(sv *supervisor) {
	if sv.record.Op.Now {
		return
	}
	op := tx.editOp(sv)
	op.Now, op.Cursor = true, 0 // also kill the children not yet reached
	for c := range sv.children.All() {
		tx.killChild(c.Key)
	}
}
