package fsm

import "slices"

// maxKills bounds the kills that one request reports. The events have them all.
const maxKills = 10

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
