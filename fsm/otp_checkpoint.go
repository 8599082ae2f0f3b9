package fsm

import (
	"bytes"
	"fmt"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// checkpoint saves a child's state, and applies the durable messages that come with it. k.Inc is the
// incarnation that saves, or zero if a client does.
func (tx *txn) checkpoint(k *Checkpoint) Result {
	if k.Cancel != "" {
		return tx.cancelMessage(k)
	}
	sv := tx.supervisors.Get(k.Key.Supervisor)
	if sv == nil || sv.children.Get(k.Key.Child) == nil {
		return tx.forgetDetached(k)
	}
	c := sv.children.Get(k.Key.Child)
	outdated := !k.Inc.IsZero() && (c.Inc != k.Inc || c.Fenced || c.Kept.supersedes(k.Inc, k.Seq))
	if !tx.has(feature.Checkpoints) || outdated {
		return stale()
	}
	if k.IfAlarms != nil && (c.Phase != Unplaced || c.Kept == nil || !bytes.Equal(c.Kept.Alarms.Bytes(), k.IfAlarms)) {
		return stale()
	}
	switch {
	case k.Inc.IsZero() && (k.Handled != nil || len(k.Sends) > 0), !k.Inc.IsZero() && k.Seq < c.Exchanged:
		// Only an incarnation exchanges messages, and its write must not precede its last exchange.
		return stale()
	case !k.Inc.IsZero() && k.Seq != 0 && k.Seq == c.Exchanged: // resent after a change of leader
		return Result{Status: OK}
	}
	if p := tx.checkSends(k); p != nil {
		return refused(p)
	}
	if k.Delete {
		return tx.deleteActor(sv, k)
	}
	kept := k.after(c.Kept)
	switch {
	case c.IsSupervisor():
		return refused(&sup.Problem{Code: sup.CodeNotAnActor, Supervisor: k.Key.Supervisor, Child: k.Key.Child,
			Detail: fmt.Sprintf("child %s is a supervisor; only workers have checkpoints", k.Key)})
	case kept.size() > MaxCheckpoint:
		return refused(tx.quota(k.Key.Supervisor, k.Key.Child, "bytes of a checkpoint", MaxCheckpoint))
	case kept.size() > c.Kept.size() && sv.kept+kept.size()-c.Kept.size() > MaxCheckpoints:
		return refused(tx.quota(k.Key.Supervisor, k.Key.Child, "bytes of all checkpoints of a supervisor", MaxCheckpoints))
	}
	if k.Inc.IsZero() { // no failure undoes the write of an operator
		kept = kept.settled()
	} else if c.Kept == nil && kept != nil && tx.has(feature.LastingState) {
		kept.Tentative = tx.isFirstStart(c)
	}
	sv.kept += kept.size() - c.Kept.size()
	c = tx.editChild(sv, c)
	c.Kept = kept
	if t := tx.trees.Get(TopLevel(c.Key.Supervisor)); k.Forget && t != nil {
		t.removed.claim(c.Key, c.Spec.Behavior) // or an older checkpoint would take its place
	}
	tx.exchangeMessages(sv, k)
	if k.Inc.IsZero() && c.isActor() && tx.has(feature.LastingState) {
		tx.fence(sv, c)
	}
	return Result{Status: OK}
}

// fence restarts the editable actor c, whose checkpoint an operator has replaced. Its incarnation still has the
// old state in memory, and so must not save again, not even while it stops.
func (tx *txn) fence(sv *supervisor, c *Child) {
	for n := range tx.Nodes() {
		if n.Refusal != nil && n.Refusal.Child == c.Key { // the node may be able to read the new one
			tx.noteRefusal(n.Name, nil)
		}
	}
	c.Fenced = c.Phase != Unplaced
	if c.isActive() && !sv.record.stopping() { // the stop of a supervisor reaches c in its turn
		tx.stopSlot(sv, c, whyRestart)
	}
}

// deleteActor terminates a child at its own request. It answers at once, because the child is waiting.
func (tx *txn) deleteActor(sv *supervisor, k *Checkpoint) Result {
	if !sv.record.hasTemplate() {
		return refused(needsStrategy(sv.record, "only the children of simple_one_for_one can delete themselves"))
	}
	if res := tx.terminate(noRequest, &TerminateChild{Key: k.Key}, deletingData); res.Status == Refused {
		return res
	}
	tx.exchangeMessages(sv, k)
	return Result{Status: OK}
}
