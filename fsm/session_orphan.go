package fsm

import "fmt"

// abandon frees the slot of a disconnected command once its replace_after has passed. The old copy may
// still run, so it is recorded as an Orphan of its node.
func (tx *txn) abandon(a *Abandon) Result {
	c := tx.Child(a.Key)
	if c == nil || c.Inc != a.Inc || tx.onHold {
		return stale()
	}
	if at, ok := c.ReplaceAt(); !ok || tx.clock < at {
		return stale()
	}
	if c.Phase != Stopping && tx.ineligibleReasons(c) != nil { // no node could run a replacement
		return stale()
	}
	tx.orphans.add(Orphan{Key: c.Key, Inc: c.Inc, Node: c.Node, ShutdownTimeout: c.StopTimeout()})
	why := fmt.Sprintf("node %s was down for longer than replace_after (%s); this copy may still be running",
		c.Node, c.Spec.ReplaceAfter)
	tx.freeLost(tx.supervisors.Get(c.Key.Supervisor), []*Child{c}, why, byFailure, nil)
	return Result{Status: OK}
}
