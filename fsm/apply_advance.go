package fsm

import sup "github.com/supnode/supnode/supervisor"

// advanceAll advances every supervisor that has changed, until nothing changes any more.
func (tx *txn) advanceAll() { tx.advanceWith((*txn).advance) }

// advanceWith is advanceAll with another step function, which lets tests simulate a loop.
func (tx *txn) advanceWith(step func(*txn, *supervisor)) {
	var budget stepBudget
	for len(tx.touched) > 0 {
		sv := tx.touched[0]
		if len(tx.touched) == 1 {
			tx.touched = tx.touched[:0] // keep the capacity for the next command
		} else {
			tx.touched = tx.touched[1:]
		}
		sv.touched = false
		if tx.supervisors.Get(sv.record.Name) == sv { // otherwise sv has been removed or replaced since it was touched
			tx.chargeStep(&budget, sv)
			step(tx, sv)
		}
	}
}

// advance takes the next steps of a supervisor's operation. It depends only on the state, so a new
// leader or a restored replica continues where the last one stopped. While the state is Held,
// stops and ordered starts wait.
func (tx *txn) advance(sv *supervisor) {
	tx.paceSupervisor(sv)
	if sv.record.restarting() && !sv.record.awaitsRollout() {
		tx.finishRestart(sv)
	}
	rec := sv.record
	switch {
	case rec.Status == sup.StatusStopped:
	case rec.stopping():
		if !tx.onHold {
			tx.stopNext(sv)
		}
	case !rec.Spec.Strategy.InOrder():
		// Op.Left counts the children that have yet to start.
		if rec.starting() && (rec.Op.Left == 0 || tx.endsStartEarly(sv)) {
			tx.startDone(sv)
			tx.runQueue(sv)
		}
		if rec.applying() && !tx.onHold && tx.stepApply(sv) && !sv.record.awaitsChildren() && !tx.undoUnpaired(sv) {
			tx.finishApply(sv)
			tx.runQueue(sv)
		}
		if tx.pacing && sv.record.queuesWithoutOperation() {
			tx.runQueue(sv)
		}
		if sv.record.Unsynced && sv.idle() && !tx.onHold {
			tx.syncPerNodeSets(sv)
		}
	case !tx.onHold:
		tx.stepInOrder(sv)
	}
}

// stepInOrder advances a supervisor whose children start in order (S10). Pending stops finish
// first; the next due child starts only when no sibling is starting or stopping.
func (tx *txn) stepInOrder(sv *supervisor) {
	if sv.record.stopsGroup() {
		tx.stopNextInGroup(sv)
	}
	if sv.record.applying() && !sv.record.stopsGroup() && !tx.stepApply(sv) {
		return
	}
	if !sv.inTransition() {
		switch {
		case sv.record.starting():
			tx.startDone(sv)
		case sv.record.applying():
			tx.finishApply(sv)
		case sv.record.Op != nil:
			tx.edit(sv).Op = nil // the restart of a group is complete
		}
		tx.runQueue(sv)
	}
	if !sv.inTransition() {
		return
	}
	if sv.record.Op == nil {
		tx.edit(sv).Op = &Op{Kind: OpGroup} // makes requests queue until the children have started
	}
	if sv.busy() == 0 && sv.dues > 0 {
		c := sv.nextDue()
		sv.dueFrom = c.Order // the next search for a due child begins here
		c = tx.requestPlacement(sv, c)
		if sv.record.Op.NotBefore > 0 && c.Wants { // delaying the first child delays the whole group
			op := tx.editOp(sv)
			c.NotBefore, op.NotBefore = max(c.NotBefore, op.NotBefore), 0
		}
	}
	tx.takeOverBlocked(sv)
	if sv.record.isLooping() {
		tx.endWaitsForLoop(sv)
	}
	tx.endRestartsBehindBlockedApply(sv)
}

// runQueued runs a request of any kind that can wait in the queue.
func (tx *txn) runQueued(sv *supervisor, q Queued) Result {
	switch {
	case q.StartChild != nil:
		return tx.startChild(sv, q.Key, q.StartChild)
	case q.ApplyManifest != nil:
		return tx.beginApply(sv, q.Key, q.By, q.ApplyManifest)
	case q.RollingRestart != nil:
		return tx.beginRestart(sv, q.Key, q.RollingRestart)
	case q.StopChild != nil:
		return tx.haltChild(sv, q.Key, q.StopChild)
	}
	return tx.restartChild(sv, q.Key, q.RestartChild)
}
