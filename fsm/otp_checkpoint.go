package fsm

import (
	"fmt"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// checkpoint saves a child's state.
func (tx *txn) checkpoint(k *Checkpoint) Result {
	sv := tx.supervisors.Get(k.Key.Supervisor)
	if sv == nil || sv.children.Get(k.Key.Child) == nil {
		return tx.forgetDetached(k)
	}
	c := sv.children.Get(k.Key.Child)
	if !tx.has(feature.Checkpoints) || !k.Inc.IsZero() && (c.Inc != k.Inc || c.Kept != nil && c.Kept.Inc == k.Inc && c.Kept.Seq > k.Seq) {
		return stale()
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
	sv.kept += kept.size() - c.Kept.size()
	tx.editChild(sv, c).Kept = kept
	return Result{Status: OK}
}
