package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A supervisor runs one operation at a time, and the requests that arrive meanwhile wait in
// Supervisor.Queue (protocol.md, Operations and their queue). Only this file changes the queue. The queue
// is never modified in place, because earlier records share the slice. rollout_takeover.go decides when a
// request ends the operation instead of waiting for it.

// enqueue runs a request now if it need not wait, and otherwise appends it to the queue.
func (tx *txn) enqueue(sv *supervisor, q Queued) Result {
	isNext := sv.record.Op == nil && len(sv.record.Queue) == 0 && !tx.awaitsAddedChild(sv, q)
	if isNext || tx.bypassesQueue(sv, q) {
		return tx.runQueued(sv, q)
	}
	if len(sv.record.Queue) >= maxQueue {
		detail := fmt.Sprintf("%d requests are already queued for supervisor %s; try again later", maxQueue, sv.record.Name)
		return refused(busy(detail, maxQueue))
	}
	tx.appendQueued(sv, q)
	return Result{Status: Pending}
}

// bypassesQueue reports whether a request runs although an operation is in progress.
func (s *State) bypassesQueue(sv *supervisor, q Queued) bool {
	restartsIndependently := sv.record.restarting() && !sv.record.Spec.Strategy.InOrder()
	switch {
	case q.StartChild != nil:
		return restartsIndependently
	case q.RestartChild != nil:
		return restartsIndependently || s.operationAwaitsPlacement(sv, q.RestartChild.Key.Child)
	case q.ApplyManifest != nil:
		return s.blockingChild(sv) != nil // as in takeOverBlocked
	}
	return false
}

// operationAwaitsPlacement reports whether the operation in progress may be waiting for a child to get
// a node. A restart of that child must not in turn wait for the operation.
func (s *State) operationAwaitsPlacement(sv *supervisor, id sup.ChildID) bool {
	op, c := sv.record.Op, sv.children.Get(id)
	awaitsAdoption := sv.record.applying() && op.Next != nil
	if op == nil || c == nil || awaitsAdoption {
		return false
	}
	return c.Wants && op.Kind != opStarting || s.lacksNode(c)
}

// awaitsAddedChild reports whether q is an apply that must wait for a start_child, which is no operation
// of the supervisor (S55a).
func (s *State) awaitsAddedChild(sv *supervisor, q Queued) bool {
	apply := q.ApplyManifest
	return apply != nil && apply.Scaled == nil && !apply.Spec.Compose && s.isAddingProtectedChild(sv)
}

// runQueue runs the queued requests in order, until one of them begins an operation or must keep waiting.
func (tx *txn) runQueue(sv *supervisor) {
	for sv.record.Op == nil && len(sv.record.Queue) > 0 && !sv.inTransition() {
		q := sv.record.Queue[0]
		if tx.awaitsAddedChild(sv, q) {
			return
		}
		rec := tx.edit(sv)
		rec.Queue = rec.Queue[1:]
		tx.runAndAnswer(sv, q)
	}
	if len(sv.record.Queue) == 0 && sv.record.Queue != nil { // free the backing array, which still holds the manifests
		tx.edit(sv).Queue = nil
	}
}

// runAndAnswer runs a request that has left the queue, and answers it unless its outcome is pending.
func (tx *txn) runAndAnswer(sv *supervisor, q Queued) {
	res := tx.runQueued(sv, q)
	if res.Status != Pending {
		tx.settle(q.Key, res)
	}
}

// appendQueued adds a request to the end of the queue, which must have room for it.
func (tx *txn) appendQueued(sv *supervisor, q Queued) {
	rec := tx.edit(sv)
	rec.Queue = append(slices.Clip(rec.Queue), q)
}

// takeQueued removes the request at position i. The caller must run or answer it.
func (tx *txn) takeQueued(sv *supervisor, i int) Queued {
	queue := sv.record.Queue
	tx.edit(sv).Queue = slices.Concat(queue[:i], queue[i+1:])
	return queue[i]
}

// takeQueuedIf removes the selected requests. The caller must run or answer them.
func (tx *txn) takeQueuedIf(sv *supervisor, selected func(Queued) bool) (taken []Queued) {
	var others []Queued
	for _, q := range sv.record.Queue {
		if selected(q) {
			taken = append(taken, q)
		} else {
			others = append(others, q)
		}
	}
	tx.edit(sv).Queue = others
	return taken
}

// failRequest answers a request that has left the queue with a problem.
func (tx *txn) failRequest(sv *supervisor, q Queued, p *sup.Problem) {
	tx.complete(q.Key, &Outcome{Supervisor: sv.record.Name, Problem: p})
}

// failQueue fails all queued requests.
func (tx *txn) failQueue(sv *supervisor, p *sup.Problem) {
	for _, q := range tx.takeQueuedIf(sv, func(Queued) bool { return true }) {
		tx.failRequest(sv, q, p)
	}
}

// cancelQueuedRestart fails the queued rolling restart that has the given request key, and reports
// whether there was one.
func (tx *txn) cancelQueuedRestart(sv *supervisor, key string, p *sup.Problem) bool {
	i := slices.IndexFunc(sv.record.Queue, func(q Queued) bool { return q.RollingRestart != nil && q.Key == key })
	if key == "" || i < 0 {
		return false
	}
	tx.failRequest(sv, tx.takeQueued(sv, i), p)
	return true
}

// cancelRepeatedApplies fails the queued applies that would begin a cancelled rollout of sv again.
func (tx *txn) cancelRepeatedApplies(sv *supervisor, p *sup.Problem) {
	if !tx.has(feature.ProtectedStarts) || !sv.record.applying() || !sv.record.isCancellingRollout() {
		return
	}
	t := tx.trees.Get(sv.record.Name)
	for _, q := range tx.takeQueuedIf(sv, t.isRepeatedBy) {
		tx.failRequest(sv, q, p)
	}
}

const correctedManifest = " because a newer manifest was applied"

// supersedeQueuedApplies removes all applies from the queue, because they could bring back the start that
// a newer manifest has corrected. They fail, except for the request newerKey, which the caller runs.
func (tx *txn) supersedeQueuedApplies(sv *supervisor, newerKey string) {
	for _, q := range tx.takeQueuedIf(sv, Queued.isApply) {
		if q.Key != newerKey {
			tx.failRequest(sv, q, rolloutCancelled(sv.record.Name, correctedManifest))
		}
	}
}

// withoutIfMatch returns a copy of an apply without its precondition. An apply that takes over has been
// checked already, and would fail a second check because the end of the operation changes the etag.
func (q Queued) withoutIfMatch() Queued {
	apply := *q.ApplyManifest
	apply.IfMatch = ""
	q.ApplyManifest = &apply
	return q
}

// waiveFirstIfMatch removes the precondition of the apply at the front of the queue.
func (tx *txn) waiveFirstIfMatch(sv *supervisor) {
	queue := slices.Clone(sv.record.Queue)
	queue[0] = queue[0].withoutIfMatch()
	tx.edit(sv).Queue = queue
}

// isApply reports whether q applies a manifest, as a rollback and a scaling also do.
func (q Queued) isApply() bool { return q.ApplyManifest != nil }

// isRepeatedBy reports whether q applies the same manifest as the start or apply in progress.
func (t *tree) isRepeatedBy(q Queued) bool {
	return q.isApply() && t.Pending != nil && len(t.Pending.Diff(q.ApplyManifest.Spec)) == 0
}
