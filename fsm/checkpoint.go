package fsm

import (
	"fmt"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Checkpoint saves state for a child's next incarnation, wherever it starts (S60).
type Checkpoint struct {
	Key sup.Key `cbor:"1,keyasint"`
	// Inc is the saving incarnation and Seq its sequence number. A write superseded by a later one,
	// or by a newer incarnation, is stale. A zero Inc is an unconditional write by a client.
	Inc   sup.Incarnation `cbor:"2,keyasint"`
	Seq   uint64          `cbor:"3,keyasint,omitempty"`
	State []byte          `cbor:"4,keyasint,omitempty"`
	// Forget deletes the checkpoint.
	Forget bool `cbor:"5,keyasint,omitempty"`
}

// Kept is the checkpoint of a child. It is immutable.
type Kept struct {
	Inc   sup.Incarnation `cbor:"1,keyasint"`
	Seq   uint64          `cbor:"2,keyasint,omitempty"`
	State []byte          `cbor:"3,keyasint"`
}

// size is how many bytes count in the supervisor's quota.
func (k *Kept) size() int {
	if k == nil {
		return 0
	}
	return len(k.State)
}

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
	kept := &Kept{Inc: k.Inc, Seq: k.Seq, State: k.State}
	if k.Forget {
		kept = nil
	}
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
