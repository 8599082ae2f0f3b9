package fsm

import (
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// maxKills bounds the kills that one request reports. The events have them all.
const maxKills = 10

// reportKill tells the waiting requests that a child did not stop in time.
func (tx *txn) reportKill(kill Kill) {
	tx.editWaitingRequests(kill.Key, func(r *request) { r.Kills = withKill(r.Kills, kill) })
}

// reportLeftovers tells the waiting requests that the stop of a child has killed other processes.
func (tx *txn) reportLeftovers(kill Kill) {
	tx.editWaitingRequests(kill.Key, func(r *request) { r.Leftovers = withKill(r.Leftovers, kill) })
}

// withKill returns kills with kill appended, unless it is listed already or the list is full.
func withKill(kills []Kill, kill Kill) []Kill {
	if len(kills) >= maxKills || slices.Contains(kills, kill) {
		return kills
	}
	return append(slices.Clip(kills), kill)
}

// editWaitingRequests edits the requests that wait for a child, for one of its ancestors or for an
// operation of their supervisors.
func (tx *txn) editWaitingRequests(child sup.Key, edit func(*request)) {
	var keys []string
	for k, nested := child, true; nested; k, nested = k.Supervisor.Parent() { // from the child up to the top level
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
		if r := tx.requests.pending.Get(key); r != nil {
			edited := *r
			edit(&edited)
			ordered.Set(&tx.requests.pending, &edited)
		}
	}
}
