package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// stopSupervisor stops a supervisor (S13), failing any start in progress. Stopping a sub-supervisor
// terminates that child of its parent.
func (tx *txn) stopSupervisor(key string, c *StopSupervisor) Result {
	sv := tx.supervisors.Get(c.Name)
	if sv == nil {
		return refused(tx.supervisorNotFound(c.Name))
	}
	rec := sv.record
	reason := cmp.Or(truncate(c.Reason, maxReason), sup.ReasonShutdown)
	if k, sub := c.Name.Parent(); sub && rec.Status != sup.StatusStopped {
		wasStopping := rec.stopping()
		res := tx.terminateSub(key, &TerminateChild{Key: k, Now: c.Now}, c.KeepData)
		if !wasStopping && sv.record.stopping() {
			tx.edit(sv).Reason = reason
		}
		return res
	}
	switch rec.Status {
	case sup.StatusStopped:
		return refused(tx.supervisorStopped(rec))
	case sup.StatusStopping:
		op := tx.editOp(sv)
		op.Waiters = append(op.Waiters[:len(op.Waiters):len(op.Waiters)], requestKeys(key)...)
		op.Remove = false // a requested stop keeps the record, even if it began by undoing a start
	default:
		tx.stop(sv, reason, requestKeys(key))
	}
	if c.Now {
		tx.killChildren(sv)
	}
	return Result{Status: Pending}
}

// terminateSub removes a sub-supervisor that is not stopped, and retains its state. Before version 12, that
// needs keepData and a manifest that declares the sub-supervisor.
func (tx *txn) terminateSub(key string, c *TerminateChild, keepData bool) Result {
	if tx.has(feature.LastingState) || keepData && tx.has(feature.RetainedKeys) && tx.isDeclared(c.Key) {
		return tx.terminate(key, c, keepingData)
	}
	return tx.terminateChild(key, c)
}

// isDeclared reports whether the child k came from a manifest, a failed apply or a scale.
func (s *State) isDeclared(k sup.Key) bool {
	t := s.trees.Get(TopLevel(k.Supervisor))
	attempted := k.Supervisor == t.Name && t.attempted(k.Child)
	return attempted || s.Child(k).Spec.ReplicaOf != "" || s.declaredBy(t, s.supervisors.Get(k.Supervisor))(k)
}

// stop begins the stop of a supervisor that starts or runs; a start in progress fails with it.
func (tx *txn) stop(sv *supervisor, reason string, waiters []string) {
	op := &Op{Kind: opStopping, Waiters: waiters}
	if rec := sv.record; rec.starting() {
		op.Starters = rec.Op.Starters
		op.Problem = cancelled(rec.Name, reason)
	}
	tx.stopAll(sv, reason, op)
}

// exceeded stops a supervisor whose restart intensity is exceeded (S15). One that is still starting fails to start (S12).
func (tx *txn) exceeded(sv *supervisor) {
	rec := tx.edit(sv)
	rec.Exceeded = true
	in := rec.intensity()
	tx.emit(sup.Event{
		Type: sup.EventRestartIntensityExceeded, Supervisor: rec.Name, MaxRestarts: &in.MaxRestarts, Within: &in.Within,
	})
	if rec.starting() {
		tx.undoStart(sv, tx.maxRestartsExceeded(rec))
		return
	}
	tx.stopAll(sv, sup.ReasonMaxRestartsExceeded, &Op{Kind: opStopping})
}

// stopAll begins the stop op: nothing is started any more, requests that wait for a start or a restart fail, and children
// stop in strictly reverse start order, or all at once (S13).
func (tx *txn) stopAll(sv *supervisor, reason string, op *Op) {
	tx.returnParked(sv, true) // so that the next start has them

	if sv.record.rolling() { // first, so that the parent's spec of this subtree is current
		stopping := *sv.record
		stopping.Status, stopping.Reason = sup.StatusStopping, reason
		tx.finishRollout(sv, tx.supervisorStopped(&stopping))
	}
	tx.treeStopping(sv)
	rec := tx.edit(sv)
	before := rec.Op
	rec.Status, rec.Reason, rec.Op = sup.StatusStopping, reason, op
	p := tx.supervisorStopped(rec)
	tx.failQueue(sv, p)
	tx.abortApply(sv, before, p)
	if before != nil {
		tx.releaseUnusedNames(rec.Name, before.Rest)
	}
	for c := range sv.children.All() {
		tx.cancelRestart(sv, c, p)
	}
}

// cancelRestart prevents a child of a stopping supervisor from restarting.
func (tx *txn) cancelRestart(sv *supervisor, c *Child, p *sup.Problem) {
	c = tx.answerStartWaiters(sv, tx.cancelStart(sv, tx.setTurn(sv, c, nil)), p)
	if c.Part != partNone {
		c = tx.editChild(sv, c)
		c.Part, c.Swap = partNone, nil
	}
	if c.Phase == Stopping {
		tx.editChild(sv, c).Why = whyShutdown
	}
}

// stopNext stops the last remaining child, or all concurrently, and completes the operation when
// none is left.
func (tx *txn) stopNext(sv *supervisor) {
	if sv.record.stopsTogether() && sv.children.Len() > 0 {
		tx.stopTogether(sv)
		return
	}
	for c := ordered.Last(&sv.children); c != nil; c = ordered.Last(&sv.children) {
		if c.Phase != Unplaced {
			tx.stopAtCursor(sv, c, whyShutdown)
			return
		}
		tx.drop(sv, c, nil)
	}
	tx.endStop(sv)
}

// stopAtCursor stops the child at the operation's cursor. Later children have already stopped.
func (tx *txn) stopAtCursor(sv *supervisor, c *Child, why Why) {
	if sv.record.Op.Cursor != c.Order {
		tx.editOp(sv).Cursor = c.Order
	}
	if c.Phase != Stopping {
		tx.stopSlot(sv, c, why)
	}
}

// endStop ends a stop whose children are gone. The record stays readable (S37), unless the stop undid a start.
func (tx *txn) endStop(sv *supervisor) {
	rec := tx.edit(sv)
	op := rec.Op
	rec.Op, rec.Stamps = nil, nil
	tx.running--
	if op.Remove {
		ordered.Delete(&tx.supervisors, rec.Name)
		tx.forgetBelow(rec)
	} else {
		rec.Status, rec.Stopped = sup.StatusStopped, tx.nextTicket()
		tx.emit(sup.Event{Type: sup.EventSupervisorStopped, Supervisor: rec.Name, Reason: rec.Reason})
		tx.stopped = append(tx.stopped, rec.Name)
	}
	tx.treeStopped(rec, op.Remove)
	tx.limitStopped()
	for _, key := range op.Starters {
		tx.complete(key, &Outcome{Supervisor: rec.Name, Problem: op.Problem})
	}
	for _, key := range op.Waiters {
		tx.complete(key, &Outcome{Supervisor: rec.Name})
	}
	tx.subStopped(rec, op)
}

// forgetBelow removes the stopped sub-supervisors that a failed start created (S12).
func (tx *txn) forgetBelow(rec *Supervisor) {
	for _, n := range slices.Clone(tx.stopped) {
		if sv := tx.supervisors.Get(n); strings.HasPrefix(string(n), string(rec.Name)+"/") && sv.record.Created >= rec.Created {
			tx.forget(sv)
		}
	}
}
