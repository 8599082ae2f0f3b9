package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A second apply normally waits in the queue (otp_queue.go) until the operation in progress has ended.
// It takes over from that operation only in these cases (S12a, S19, S55, S55a):
//
//	Decision         In progress           The new request         Decided         The operation
//
//	revertsApply     the rollout of an     applies the last        on arrival      is cancelled, with
//	                 apply                 successful manifest                     the queued applies
//
//	correctsRollout  the rollout of a      replaces or removes a   on arrival      is cancelled, with
//	                 Compose project       service that starts                     the queued applies
//
//	correctStart     a start, or the       is the newest apply,    on arrival and  is cancelled, with
//	                 rollout of an apply,  and replaces or         at each report  the queued applies;
//	                 with no protected     removes a routed child  of a slow       a start is not
//	                 start in the tree     that starts a new spec  start           undone
//
//	takeOverStalled  a rollout that waits  is any apply            at the end of   is cancelled
//	                 only for lost nodes                           each entry
//	                 or peers that are down
//
//	takeOverBlocked  a group's restart or  is any apply            on arrival and  becomes part of the
//	                 apply, whose next                             after each      new apply
//	                 child has no node, or                         step
//	                 that keeps looping
//
//	endsStartEarly   the start of a        is anything but the     after each      ends; the services
//	                 Compose project       same manifest again     step            go on starting
//
// A start is protected while a routed child may be migrating a database (isProtected). The apply of a
// Compose project ignores that protection. Rollbacks and scalings are applies too, but a scaling never
// counts as a correction. While the state is held after a recovery, only endsStartEarly applies.
//
// A cancelled rollout needs time to revert its unfinished replacements, so the apply that has cancelled
// it still passes through the queue. The moment of each decision is replicated behavior: moving a call
// needs a feature gate.

// submitApply runs or queues an apply to a live supervisor, and makes the decisions that are due on
// its arrival.
func (tx *txn) submitApply(sv *supervisor, q Queued) Result {
	switch apply := q.ApplyManifest; {
	case tx.revertsApply(sv, &apply.Spec):
		q = tx.cancelInFavorOf(sv, q, " because the previous manifest was applied")
	case apply.Scaled == nil && tx.correctsRollout(sv, &apply.Spec):
		q = tx.cancelInFavorOf(sv, q, " because a corrected project was applied")
	}
	res := tx.enqueue(sv, q)
	if res.Status == Pending {
		tx.correctStart(sv)
	}
	return res
}

// cancelInFavorOf cancels the rollout and the queued applies for the arriving apply q. It returns the
// request to enqueue.
func (tx *txn) cancelInFavorOf(sv *supervisor, q Queued, why string) Queued {
	tx.cancelTree(sv, rolloutCancelled(sv.record.Name, why))
	if tx.has(feature.PatientStarts) {
		tx.supersedeQueuedApplies(sv, q.Key)
	}
	if len(sv.record.Queue) > 0 { // those requests run first, and IfMatch must notice their changes
		return q
	}
	return q.withoutIfMatch()
}

// revertsApply reports whether spec is the last successful manifest and another is being applied.
func (s *State) revertsApply(sv *supervisor, spec *sup.Spec) bool {
	t := s.trees.Get(spec.Name)
	return !s.onHold && sv.record.rolling() && t.isRevertedBy(spec)
}

// isRevertedBy reports whether spec equals the last successful manifest and differs from a pending one.
func (t *tree) isRevertedBy(spec *sup.Spec) bool {
	last := t.manifest()
	if last == nil || t.Pending == nil {
		return false
	}
	return len(last.Diff(*spec)) == 0 && len(t.Pending.Diff(*spec)) > 0
}

// correctsRollout reports whether spec changes a service that is starting in the rollout of a project.
func (s *State) correctsRollout(sv *supervisor, spec *sup.Spec) bool {
	t := s.trees.Get(spec.Name)
	if !spec.Compose || s.onHold || !sv.record.rolling() || t.Pending == nil {
		return false
	}
	return slices.ContainsFunc(t.Pending.Diff(*spec), func(ch sup.Change) bool {
		c := sv.children.Get(ch.Child)
		return ch.Action != sup.ChangeSet && c != nil && c.Phase == Placed
	})
}

// correctStart ends the start or the rollout of a top-level supervisor, if the newest queued apply changes a
// routed child that is still starting.
func (tx *txn) correctStart(sv *supervisor) {
	if !tx.has(feature.PatientStarts) || tx.onHold {
		return
	}
	q, found := sv.record.newestQueuedManifest()
	if !found || !tx.isCorrection(sv, q) {
		return
	}
	correction := q.withoutIfMatch()
	tx.supersedeQueuedApplies(sv, correction.Key)
	p := rolloutCancelled(sv.record.Name, correctedManifest)
	if sv.record.rolling() {
		tx.appendQueued(sv, correction)
		tx.cancelTree(sv, p)
		return
	}
	tx.replaceStart(sv, correction, p)
}

// newestQueuedManifest returns the last queued apply that is not a scaling.
func (rec *Supervisor) newestQueuedManifest() (q Queued, found bool) {
	for _, q := range slices.Backward(rec.Queue) {
		if q.isApply() && q.ApplyManifest.Scaled == nil {
			return q, true
		}
	}
	return Queued{}, false
}

// isCorrection reports whether the queued apply q meets the conditions of correctStart. An apply that
// would be refused interrupts nothing.
func (s *State) isCorrection(sv *supervisor, q Queued) bool {
	rec, apply := sv.record, q.ApplyManifest
	awaitsFirstStarts := rec.starting() && !rec.hasUnaddedChildren() && !rec.stopsGroup()
	rollsOutApply := rec.applying() && rec.rolling()
	if !awaitsFirstStarts && !rollsOutApply {
		return false
	}
	if s.checkETag(apply) != nil || s.trees.Get(rec.Name).isRepeatedBy(q) {
		return false
	}
	if !apply.Spec.Compose && s.hasProtectedStart(sv) { // the takeover would also end the starts of other children
		return false
	}
	spec := s.expanded(&apply.Spec)
	if len(s.correctedChildren(sv, spec)) == 0 {
		return false
	}
	_, refusal := s.changes(sv, spec)
	return refusal == nil
}

// takeOverStalled cancels a rollout that waits only for lost nodes, so that a queued apply can begin
// (S55). An apply with IfMatch counts only if it is first in the queue and still matches.
func (tx *txn) takeOverStalled(sv *supervisor) {
	queue := sv.record.Queue
	if len(queue) == 0 || !tx.has(feature.RolloutTakeover) {
		return
	}
	if tx.overridePeerWait(sv) {
		return
	}
	first := queue[0].ApplyManifest
	firstMatches := first != nil && first.IfMatch != "" && tx.checkETag(first) == nil
	isUnconditional := func(q Queued) bool { return q.isApply() && q.ApplyManifest.IfMatch == "" }
	hasSuccessor := firstMatches || slices.ContainsFunc(queue, isUnconditional)
	if !hasSuccessor || tx.stalledOn(sv) == nil {
		return
	}
	if firstMatches {
		tx.waiveFirstIfMatch(sv)
	}
	tx.cancelStalledRollout(sv)
}

// overridePeerWait runs the queued requests that may end a wait for a peer (S52a): the restart or stop of one
// child with a volume, and a forced restart, which cancels the rollout. It reports whether there was any.
func (tx *txn) overridePeerWait(sv *supervisor) bool {
	if _, down := tx.heldByPeer(sv); down == nil {
		return false
	}
	for i, q := range sv.record.Queue {
		var c *Child
		switch {
		case q.RollingRestart != nil && q.RollingRestart.Force:
			tx.cancelStalledRollout(sv)
			return true
		case q.RestartChild != nil:
			c = sv.children.Get(q.RestartChild.Key.Child)
		case q.StopChild != nil:
			c = sv.children.Get(q.StopChild.Key.Child)
		}
		if c != nil && c.mayHavePeers() && c.Part == partNone {
			tx.runAndAnswer(sv, tx.takeQueued(sv, i))
			return true
		}
	}
	return false
}

// takeOverBlocked runs the queued applies, ahead of other requests, for as long as a child without an
// eligible node blocks its group. A new manifest may be what that child needs.
func (tx *txn) takeOverBlocked(sv *supervisor) {
	for {
		i := slices.IndexFunc(sv.record.Queue, Queued.isApply)
		if i < 0 || tx.blockingChild(sv) == nil {
			return
		}
		tx.runAndAnswer(sv, tx.takeQueued(sv, i))
	}
}

// endsStartEarly reports whether the start of a Compose project has failed, or holds up a request. That
// request may be what the start needs, unless it only repeats the manifest.
func (s *State) endsStartEarly(sv *supervisor) bool {
	rec := sv.record
	if !rec.Spec.Compose || rec.hasUnaddedChildren() {
		return false
	}
	t := s.trees.Get(rec.Name)
	return rec.Op.Problem != nil || slices.ContainsFunc(rec.Queue, func(q Queued) bool { return !t.isRepeatedBy(q) })
}
