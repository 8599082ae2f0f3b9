package fsm

import sup "github.com/supnode/supnode/supervisor"

// Nodes deliver messages to actors; the state only ensures that a message with an idempotency key
// is delivered once (S36). A node delivers after its Deliver has committed. If it is lost before
// its Delivered, the outcome stays unknown.

// deliver grants a node's claim to deliver a message.
func (tx *txn) deliver(key string, c *Deliver) Result {
	if key == "" || c.Claim == 0 {
		return stale() // the outcome could not be reported
	}
	return Result{Status: Pending}
}

// completeDelivery records the outcome of a delivery.
func (tx *txn) completeDelivery(c *Delivered) Result {
	r := tx.requests.delivering.Get(c.Request)
	switch {
	case r == nil || r.Deliver.Claim != c.Claim:
		return stale()
	case c.Outcome == nil:
		tx.requests.end(c.Request)
		tx.applied.Completed = append(tx.applied.Completed, Completion{Key: c.Request})
		return Result{Status: OK}
	}
	o := c.Outcome.Kept()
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
	for r := tx.requests.delivering.First(); r != nil && tx.clock-r.Born > deliverLife; r = tx.requests.delivering.First() {
		tx.complete(r.Key, tx.unknownDelivery(r.Deliver))
	}
}

func (s *State) unknownDelivery(d *Deliver) *Outcome {
	return &Outcome{Problem: &sup.Problem{
		Code: sup.CodeOutcomeUnknown, Supervisor: d.Key.Supervisor, Child: d.Key.Child, Node: d.Node,
		Detail: s.text("node %s was lost while delivering the message to child %s; the outcome is unknown and the message is not retried", d.Node, d.Key),
	}}
}
