package fsm

import "fmt"

func (tx *txn) abandon(a *Abandon) Result {
	c := tx.Child(a.Key)
	if c == nil || c.Inc != a.Inc || tx.onHold {
		return stale()
	}
	if at, ok := c.ReplaceAt(); !ok || tx.clock < at || c.Phase != Stopping && tx.ineligibleReasons(c) != nil {
		return stale()
	}
	tx.orphans.add(Orphan{Key: c.Key, Inc: c.Inc, Node: c.Node, ShutdownTimeout: c.StopTimeout()})
	why := fmt.Sprintf("node %s was down for longer than replace_after (%s); this copy may still be running",
		c.Node, c.Spec.ReplaceAfter)
	tx.freeLost(tx.supervisors.Get(c.Key.Supervisor), []*Child{c}, why, true, nil)
	return Result{Status: OK}
}
