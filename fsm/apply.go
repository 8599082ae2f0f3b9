package fsm

import (
	"cmp"
	"fmt"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// bulkEntrySize is the number of commands and placements above which Applied.Changed is preallocated.
const bulkEntrySize = 64

// Apply applies one log entry: its commands in order, then its placements, then its placement
// failures. It is a pure function of the state and the entry. It panics on a broken invariant or
// an empty command, because a replica that cannot follow the log must stop. The state keeps
// references to the values that the commands point to, which must not be modified afterwards.
func (s *State) Apply(index uint64, e Entry) Applied {
	if index <= s.index {
		panic(fmt.Sprintf("fsm: apply: entry %d after entry %d", index, s.index))
	}
	s.index, s.wall, s.clock = index, e.Wall, max(s.clock, e.Clock)
	if s.scratch == nil {
		s.scratch = new(txn)
	}
	tx := s.scratch.(*txn)
	*tx = *s.begin()
	tx.applied = Applied{Index: index, Results: make([]Result, len(e.Commands))}
	tx.childBudget = entryBudget(e.Most) // larger work continues in later entries (apply_continuation.go)
	tx.agreed, tx.unresponsive = e.Agreed, e.Unresponsive
	if len(e.Commands) == 1 && e.Commands[0].Establish != nil && s.has(feature.LastReplica) {
		tx.unresponsive = &Unresponsive{All: true} // no node has sent a new leader a heartbeat yet
	}
	if n := len(e.Commands) + len(e.Placements); n > bulkEntrySize {
		tx.applied.Changed = make([]sup.Key, 0, n)
	}
	tx.expireRequests()
	tx.expireDeliveries()
	tx.expireStaged()
	tx.ageRestartWindows(e.Paused)
	for i := range e.Commands {
		tx.applied.Results[i] = tx.command(i, &e.Commands[i])
		tx.advanceAll()
	}
	tx.pace() // evaluates turns and dependencies, once for all commands
	for _, p := range e.Placements {
		tx.place(p)
	}
	for _, u := range e.Unplaced {
		tx.unplaced(u)
		tx.advanceAll() // propagate the failure now, so that it is handled once
	}
	tx.advanceAll()
	if len(e.Unplaced) > 0 {
		tx.pace()
	}
	tx.enforceRetention()
	tx.nextIncomplete() // called only to drop the finished and stopped supervisors from the front of tx.growing
	tx.expireRequests()
	tx.applied.LastEvent = tx.history.newest
	return tx.applied
}

// command applies one command and returns its result. If the request finishes later in the same
// entry, complete replaces that result.
func (tx *txn) command(i int, c *Command) Result {
	kind, payload := c.kind()
	switch {
	case payload == nil:
		panic(fmt.Sprintf("fsm: apply: entry %d has an empty command", tx.index))
	case !kind.isClientRequest():
		return kind.apply(tx, c.Request, payload)
	}
	return tx.executeOnce(i, c)
}

// request executes a client request. A Pending request stays under its key until complete is
// called.
func (tx *txn) request(key string, c *Command) Result {
	c = tx.withStaged(c)
	if c == nil {
		return refused(busy("the upload of this manifest expired before it was complete; try again", noBound))
	}
	if key != noRequest && tx.staged.Get(key) != nil {
		ordered.Delete(&tx.staged, key) // c now contains the uploaded parts
	}
	bundles, p := tx.namedBundles(c)
	if p != nil {
		return refused(p)
	}
	kind, payload := c.kind()
	res := kind.apply(tx, c.Request, payload)
	if res.Status != Refused {
		tx.touchBundles(bundles)
	}
	return res
}

// executeOnce executes the client request at position i of the entry, unless its idempotency key is known
// already (S36). The request is recorded as pending first, because its own handler may complete it.
func (tx *txn) executeOnce(i int, c *Command) Result {
	if res, known := tx.knownResult(c.Request); known {
		return res
	}
	r, key := c.Request, c.Request.key()
	if key != noRequest {
		tx.requests.begin(&request{Key: key, Hash: r.Hash, Own: r.Own, Born: tx.clock, Deliver: c.Deliver})
		if tx.unanswered == nil {
			tx.unanswered = map[string]int{}
		}
		tx.unanswered[key] = i
	}
	if r != nil && tx.has(feature.RevisionAuthors) {
		tx.by = r.By
	}
	res := tx.request(key, c)
	tx.by = ""
	audited := r != nil && r.By != "" && tx.has(feature.AuditEvents) && c.Deliver == nil
	accepted := res.Status == OK || res.Status == Pending
	if audited && accepted {
		s := c.summary()
		tx.emit(sup.Event{
			Type: sup.EventChangeRequested, By: r.By, Reason: s.reason,
			Supervisor: s.key.Supervisor, Child: cmp.Or(s.set, s.key.Child), Node: s.node,
		})
	}
	_, unanswered := tx.unanswered[key]
	// A handler returns Pending even if one of its own steps has already completed the request.
	completedByHandler := key != noRequest && !unanswered
	switch {
	case res.Status == Pending && completedByHandler:
		return tx.applied.Results[i]
	case res.Status == Pending:
		return res
	}
	return tx.settle(key, res)
}
