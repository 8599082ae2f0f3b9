package fsm

import (
	"fmt"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Nodes deliver messages to actors; the state only ensures that a message with an idempotency key
// is delivered once (S36). A node delivers after its Deliver has committed. If it is lost before
// its Delivered, the outcome stays unknown.

// deliver grants a node's claim to deliver a message.
func (tx *txn) deliver(key string, c *Deliver) Result {
	if key == "" || c.Claim == 0 {
		return stale() // the outcome could not be reported
	}
	// A Deliver without a recipient makes an operator's action take effect once. The limit does not apply
	// to it, so that message traffic cannot lock operators out.
	if tx.has(feature.RetainedResults) && c.Key != (sup.Key{}) {
		if p := tx.noRoomForMessage(); p != nil {
			return refused(p)
		}
	}
	return Result{Status: Pending}
}

// noRoomForMessage returns a problem if the result of another message could displace an earlier one.
func (s *State) noRoomForMessage() *sup.Problem {
	const remedy = "results expire after 24 hours, so try again later or send the message without an idempotency key"
	switch used, limit := s.MessageKeys(); {
	case used > limit:
		return busy(fmt.Sprintf("the results of %d idempotency keys are stored; %s", maxMessageKeys, remedy), maxMessageKeys)
	case s.requests.replies >= maxAdmittedReplies && !s.has(feature.EvictedReplies):
		return busy(fmt.Sprintf("%d bytes of replies are stored under idempotency keys; %s",
			maxAdmittedReplies, remedy), maxAdmittedReplies)
	}
	return nil
}

// MessageKeys returns the number of clients' idempotency keys, and the number beyond which messages with a key are refused.
func (s *State) MessageKeys() (used, limit int) {
	return s.requests.client.Len() + s.requests.delivering.Len(), maxMessageKeys
}

// completeDelivery records the outcome of a delivery.
func (tx *txn) completeDelivery(c *Delivered) Result {
	r := tx.requests.delivering.Get(c.Request)
	switch {
	case r == nil || r.Deliver.Claim != c.Claim:
		return stale()
	case c.Outcome == nil: // the message was not delivered, so its key is released for a retry
		tx.requests.end(c.Request)
		tx.applied.Completed = append(tx.applied.Completed, Completion{Key: c.Request})
		return Result{Status: OK}
	}
	o := c.Outcome.Kept()
	if tx.has(feature.EvictedReplies) {
		tx.requests.forgetLargeReplies(MaxReplies - len(o.Reply))
	}
	if tx.has(feature.RetainedResults) && tx.requests.replies+len(o.Reply) > MaxReplies {
		o.Reply, o.Unkept = nil, len(o.Reply) // drop this reply rather than evict an earlier one
	}
	tx.complete(c.Request, &o)
	return Result{Status: OK}
}

// failDeliveries fails the deliveries claimed by a node whose session has ended.
func (tx *txn) failDeliveries(n sup.NodeName) {
	var lost []*request
	for r := range tx.requests.delivering.All() {
		if r.Deliver.Node == n {
			lost = append(lost, r)
		}
	}
	for _, r := range lost {
		tx.complete(r.Key, tx.unknownDelivery(r.Deliver))
	}
}

// expireDeliveries ends deliveries whose node has not reported a result in time.
func (tx *txn) expireDeliveries() {
	delivering := &tx.requests.delivering
	for r := ordered.First(delivering); r != nil && tx.clock-r.Born > deliverLife; r = ordered.First(delivering) {
		tx.complete(r.Key, tx.unknownDelivery(r.Deliver))
	}
}

func (s *State) unknownDelivery(d *Deliver) *Outcome {
	return &Outcome{Problem: &sup.Problem{
		Code: sup.CodeOutcomeUnknown, Supervisor: d.Key.Supervisor, Child: d.Key.Child, Node: d.Node,
		Detail: s.text("node %s was lost while delivering the message to child %s; the outcome is unknown and the message is not retried",
			d.Node, d.Key),
	}}
}
