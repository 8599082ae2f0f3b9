package fsm

import (
	"bytes"
	"fmt"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// In this file, a key is the idempotency key of a client's request (S36).

// noRequest takes the place of an idempotency key if no client waits for the outcome.
const noRequest = ""

// knownResult looks up a request's key. A known key yields its outcome, Pending, or a rejection if the
// request differs. Otherwise the caller must execute the request.
func (s *State) knownResult(r *Request) (Result, bool) {
	if r == nil || r.Key == "" {
		return Result{}, false
	}
	if len(r.Key) > MaxKey {
		return refused(&sup.Problem{
			Code: sup.CodeInvalidSpec, Bound: MaxKey,
			Detail: fmt.Sprintf("an idempotency key is limited to %d bytes, got %d; use a shorter one, such as a UUID", MaxKey, len(r.Key)),
		}), true
	}
	known := s.requests.get(r.Key)
	switch {
	case known == nil && s.requests.waiting() >= maxPending:
		return refused(busy(fmt.Sprintf("%d requests are waiting for their outcome; try again later", maxPending), maxPending)), true
	case known == nil:
		return Result{}, false
	case !bytes.Equal(known.Hash, r.Hash):
		return refused(keyReused()), true
	case known.Outcome == nil:
		return Result{Status: Pending}, true
	}
	return resultOf(known.Outcome), true
}

// expireRequests forgets the outcomes that are too old or too many.
func (tx *txn) expireRequests() {
	protected := 0
	if tx.has(feature.RetainedResults) {
		protected = maxProtectedKeys
	}
	tx.requests.expire(tx.clock, maxKeys, protected)
}

// settle records the result of a request that is not Pending. A busy or stale request had no effect, so
// its key is released for a retry.
func (tx *txn) settle(key string, res Result) Result {
	if res.Status == Stale || res.Problem != nil && res.Problem.Code == sup.CodeBusy {
		if key != noRequest {
			tx.requests.end(key)
			delete(tx.unanswered, key)
		}
		return res
	}
	if res.Outcome == nil {
		res.Outcome = &Outcome{Problem: res.Problem}
	}
	res.Outcome.Index = tx.index
	tx.complete(key, res.Outcome)
	return res
}

// complete ends the pending request with this key, and stores its outcome. It does nothing for noRequest.
func (tx *txn) complete(key string, o *Outcome) {
	if key == noRequest {
		return
	}
	r := tx.requests.end(key)
	if r == nil {
		panic("fsm: requests: a request that is not pending is completed")
	}
	o.Index = tx.index
	if len(r.Kills)+len(r.Leftovers) > 0 {
		o = new(*o) // other requests may share the outcome
		o.Kills, o.Leftovers = r.Kills, r.Leftovers
	}
	tx.requests.keep(&request{Key: r.Key, Hash: r.Hash, Own: r.Own, Born: tx.clock, Outcome: o})
	tx.applied.Completed = append(tx.applied.Completed, Completion{Key: key, Outcome: o})
	if i, ok := tx.unanswered[key]; ok {
		tx.applied.Results[i] = resultOf(o)
		delete(tx.unanswered, key)
	}
}

// requestKeys returns the list of waiting requests that has only key, or nil for noRequest.
func requestKeys(key string) []string {
	if key == noRequest {
		return nil
	}
	return []string{key}
}

// answerStartWaiters completes the requests that wait for a child to run; p is nil on success.
func (tx *txn) answerStartWaiters(sv *supervisor, c *Child, p *sup.Problem) *Child {
	c, waiters := tx.takeWaiters(sv, c, untilRunning)
	for _, w := range waiters {
		o := &Outcome{Supervisor: c.Key.Supervisor, Child: c.Key.Child, Problem: p}
		if p == nil {
			o.Node, o.Incarnation = c.Node, c.Inc.Token()
		}
		tx.complete(w.Key, o)
	}
	return c
}

// The events for which a request can wait at a child. They are the values of Waiter.Gone.
const (
	untilRunning = false
	untilGone    = true // the child has stopped or has been removed
)

// takeWaiters removes the requests that wait for one event of a child, untilRunning or untilGone. It
// returns the child's current record and those requests.
func (tx *txn) takeWaiters(sv *supervisor, c *Child, gone bool) (_ *Child, taken []Waiter) {
	var rest []Waiter
	for _, w := range c.Waiters {
		if w.Gone == gone {
			taken = append(taken, w)
		} else {
			rest = append(rest, w)
		}
	}
	if len(taken) > 0 {
		c = tx.editChild(sv, c)
		c.Waiters = rest
	}
	return c, taken
}

// await adds a request to those that wait for a child. gone is untilRunning or untilGone.
func (tx *txn) await(sv *supervisor, c *Child, key string, gone bool) *Child {
	if key == noRequest {
		return c
	}
	c = tx.editChild(sv, c)
	c.Waiters = append(c.Waiters[:len(c.Waiters):len(c.Waiters)], Waiter{Key: key, Gone: gone})
	return c
}

// answerStops completes the requests that wait for a child to stop.
func (tx *txn) answerStops(sv *supervisor, c *Child) *Child {
	c, waiters := tx.takeWaiters(sv, c, untilGone)
	for _, w := range waiters {
		tx.complete(w.Key, &Outcome{Supervisor: c.Key.Supervisor, Child: c.Key.Child})
	}
	return c
}
