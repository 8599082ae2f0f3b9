package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/feature"
)

// takeOverStalled cancels a rollout that waits only for lost nodes, so that a queued apply can
// begin (S55). The stops that are pending on those nodes become restarts.
func (tx *txn) takeOverStalled(sv *supervisor) {
	if len(sv.record.Queue) == 0 || !tx.has(feature.RolloutTakeover) {
		return
	}
	first := sv.record.Queue[0].ApplyManifest
	conditional := first != nil && first.IfMatch != "" && tx.checkETag(first) == nil
	unconditional := func(q Queued) bool { return q.ApplyManifest != nil && q.ApplyManifest.IfMatch == "" }
	if !conditional && !slices.ContainsFunc(sv.record.Queue, unconditional) || tx.awaitedNode(sv) == nil {
		return
	}
	if conditional { // the end of the cancelled apply changes the etag
		rec := tx.edit(sv)
		rec.Queue = slices.Clone(rec.Queue)
		rec.Queue[0].ApplyManifest = new(*first)
		rec.Queue[0].ApplyManifest.IfMatch = ""
	}
	if !sv.record.Rollout.Halted {
		tx.editRollout(sv).Cancelled = true
		tx.failRollout(sv, rolloutCancelled(sv.record.Name, " because a newer manifest was applied while it waited for a node that is down"))
	}
	for _, c := range slices.Collect(sv.children.All()) {
		if c.Part != PartStarts {
			continue
		}
		if c.Why != WhyChange {
			tx.countProgress(sv) // it keeps its new spec
		}
		tx.finishPart(sv, c, nil)
		if c.Why == WhyChange {
			tx.editChild(sv, sv.children.Get(c.Key.Child)).Why = WhyRestart
		}
	}
}
