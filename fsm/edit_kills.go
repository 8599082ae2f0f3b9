package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// maxKills bounds the kills that one request reports. The events have them all.
const maxKills = 10

// Kill is a child that was killed because a graceful stop did not end it.
type Kill struct {
	Key   sup.Key `cbor:"1,keyasint"`
	Cause string  `cbor:"2,keyasint"` // as in its child_stopped event
}

// reportKill adds a kill to the outcomes of the requests that wait for the child, for one of its
// ancestors or for an operation of their supervisors.
func (tx *txn) reportKill(kill Kill) {
	var keys []string
	for k, nested := kill.Key, true; nested; k, nested = k.Supervisor.Parent() {
		if c := tx.Child(k); c != nil {
			for _, w := range c.Waiters {
				keys = append(keys, w.Key)
			}
		}
		if rec := tx.Supervisor(k.Supervisor); rec != nil && rec.Op != nil {
			keys = slices.Concat(keys, rec.Op.Waiters, rec.Op.Starters)
		}
	}
	for _, key := range keys {
		if r := tx.requests.pending.Get(key); r != nil && len(r.Kills) < maxKills && !slices.Contains(r.Kills, kill) {
			edited := *r
			edited.Kills = append(slices.Clip(r.Kills), kill)
			tx.requests.pending.Set(&edited)
		}
	}
}
