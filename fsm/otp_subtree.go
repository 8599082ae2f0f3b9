package fsm

import sup "github.com/supnode/supnode/supervisor"

// A sub-supervisor has two records: a supervisor named SUP/ID, and a child of its parent that has
// no node. Each level has its own strategy, restart window and operation. startSub and stopSub
// propagate down the tree; subStarted and subStopped propagate up.

// startSub starts a sub-supervisor with its initial and returning children. c must be the current entry's copy.
func (tx *txn) startSub(sv *supervisor, c *Child) {
	name := c.Key.Supervisor.Sub(c.Key.Child)
	if old := tx.supervisors.Get(name); old != nil { // the record of an earlier run under this name
		tx.forget(old)
	}
	c.Phase = Placed
	sv.occupy("", 1) // the slot of a sub-supervisor has no node
	spec := *c.Spec.Supervisor
	if spec.Selector == nil {
		sel := sv.record.selector()
		spec.Selector = &sel
	}
	tx.returnKeys(name, &spec)
	tx.beginStart(tx.planNested(name, &spec), &Supervisor{Name: name, Home: sv.record.Home, Op: &Op{}})
}

// passSelector propagates a changed selector to pending children and to sub-supervisors that
// inherit it.
func (tx *txn) passSelector(sv *supervisor) {
	sel := sv.record.selector()
	for c := range sv.children.All() {
		switch {
		case !c.IsSupervisor():
			if c.Spec.Selector == nil {
				tx.retryPlacement(c)
			}
		case c.Phase != Unplaced && c.Spec.Supervisor.Selector == nil:
			sub := tx.subtree(c)
			spec := *sub.record.Spec
			spec.Selector = &sel
			tx.edit(sub).Spec = &spec
			tx.passSelector(sub)
		}
	}
}

// stopSub stops the tree of a child, whose slot is Stopping.
func (tx *txn) stopSub(c *Child) {
	if sv := tx.subtree(c); !sv.record.stopping() {
		tx.stop(sv, sup.ReasonShutdown, nil)
	}
}

// subStarted tells the parent of a supervisor that its start is complete.
func (tx *txn) subStarted(sv *supervisor) {
	if parent, c := tx.parent(sv.record.Name); parent != nil {
		tx.markRunning(parent, c, 0) // a supervisor has no PID
	}
}

// subStopped notifies the parent that a sub-supervisor has stopped. A stop caused by restart
// intensity or auto_shutdown is an exit with the reason shutdown.
func (tx *txn) subStopped(rec *Supervisor, op *Op) {
	parent, c := tx.parent(rec.Name)
	switch {
	case parent == nil: // rec is a top-level supervisor
	case c.Phase == Stopping: // the parent has asked for the stop
		tx.stoppedSlot(parent, tx.free(parent, c, sup.ExitShutdown, ""))
	case op.Remove: // the stop has undone a failed start
		tx.startFailed(parent, c, op.Problem, op.Problem.Detail)
	default:
		tx.exited(parent, c, sup.ExitShutdown, rec.Reason, "")
	}
}
