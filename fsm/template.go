package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// simple reports whether the supervisor's children are made from a template (S34).
func (rec *Supervisor) simple() bool { return rec.Spec.Strategy == sup.SimpleOneForOne }

// stopsTogether reports whether its children are all asked to stop at once (S13), or all killed (S48).
func (rec *Supervisor) stopsTogether() bool {
	return rec.simple() || rec.Spec.StopOrder == sup.StopTogether || rec.stopping() && rec.Op.Now
}

// next is the spec of the next child made from the template. The number in its id is the child's Order, which is never
// given twice while the supervisor lives.
func (rec *Supervisor) next(args [][]byte) sup.ChildSpec {
	return rec.Spec.ChildTemplate.Make(sup.NthChild(rec.NextOrder+1), args)
}

// startFromTemplate adds a child made from the template; the request is done when its init has returned (S31, S34).
func (tx *txn) startFromTemplate(sv *supervisor, key string, c *StartChild) Result {
	if c.Spec != nil {
		return refused(tx.wrongStrategy(sv.record))
	}
	return tx.addFromTemplate(sv, key, sv.record.next(c.Args))
}

func (tx *txn) addFromTemplate(sv *supervisor, key string, spec sup.ChildSpec) Result {
	rec := sv.record
	limit := rec.Spec.MaxChildren
	if limit == 0 {
		limit = MaxChildren
	}
	if sv.children.Len() >= limit {
		return refused(tx.quota(rec.Name, "", "children of supervisor "+string(rec.Name), int64(limit)))
	}
	if wrong := spec.ArgsBeyond(); wrong != nil {
		return refused(sup.InvalidSpec(wrong))
	}
	tx.markEdited(rec.Name)
	tx.await(sv, tx.addChild(sv, spec), key, false)
	return Result{Status: Pending}
}

// Awaits returns the child whose start the request with this key waits for, or "".
func (s *State) Awaits(n sup.Name, key string) sup.ChildID {
	sv := s.supervisors.Get(n)
	if sv == nil {
		return ""
	}
	for _, c := range slices.Backward(sv.children.Rows()) { // the child is most likely among the newest
		if c == nil {
			continue
		}
		for _, w := range c.Waiters {
			if w.Key == key && !w.Gone {
				return c.Key.Child
			}
		}
	}
	return ""
}

// stopTogether advances a concurrent stop (S13). The cursor records that all children were
// signaled.
func (tx *txn) stopTogether(sv *supervisor) {
	if sv.record.Op.Cursor != 0 {
		return
	}
	children := slices.Collect(sv.children.All())
	if !sv.record.simple() {
		slices.Reverse(children)
	}
	for _, c := range children {
		switch c.Phase {
		case Unplaced:
			tx.drop(sv, c, nil)
		case Placed, Running:
			tx.stopSlot(sv, c, WhyShutdown)
		}
		if sv.record.Op.Now {
			tx.killChild(c.Key)
		}
	}
	tx.editOp(sv).Cursor = sv.record.NextOrder
}
