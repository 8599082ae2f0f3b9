package fsm

import (
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A removed child without an heir is parked: it stops in its turn, but keeps its record until the steps have
// succeeded (finishSteps). If the apply fails, it returns (S50a). Meanwhile it holds no names, belongs to no
// replica set, and is nobody's dependency.

// park sets aside an unplaced child that the apply removes. wasDown keeps it down if it returns.
func (tx *txn) park(sv *supervisor, c *Child, wasDown bool) {
	c = tx.answerStartWaiters(sv, tx.cancelStart(sv, c), tx.removedByApply(c.Key))
	c = tx.setTurn(sv, c, nil)
	c = tx.editSlot(sv, tx.storeSpec(sv, c, tx.specWithNames(c)))
	tx.releaseNames(sv, c)
	sv.replicas.remove(c)
	c.Step, c.Parked = nil, parkedRunning
	if wasDown {
		c.Parked = parkedDown
	}
	sv.replicas.add(c)
}

// findHandovers returns the claims of removed children that the apply gives to other children.
func (s *State) findHandovers(sv *supervisor, parts map[sup.ChildID]Part) (handovers []Handover) {
	n, released := sv.record.Name, map[string]bool{}
	for c := range sv.children.All() {
		if parts[c.Key.Child] != partGone {
			continue
		}
		for _, claim := range claimsOf(n, s.specWithNames(c)) {
			released[claim] = true
		}
	}
	specs := sv.targetSpecs()
	for i := 0; i < len(specs) && len(released) > 0; i++ {
		for _, claim := range claimsOf(n, &specs[i]) {
			if released[claim] && !s.hasClaim(sv.children.Get(specs[i].ID), claim) {
				handovers = append(handovers, Handover{Claim: claim, To: specs[i].ID})
			}
		}
	}
	return handovers
}

// hasClaim reports whether c, which may be nil, has a port, name or volume now.
func (s *State) hasClaim(c *Child, claim string) bool {
	return c != nil && slices.Contains(claimsOf(c.Key.Supervisor, s.specWithNames(c)), claim)
}

// undoUnpaired begins to remove the unpaired new children of a failed apply, since they may be doing the work of
// the parked ones. It reports whether the apply has to wait for that.
func (tx *txn) undoUnpaired(sv *supervisor) bool {
	if sv.record.Op.Undoing {
		return false
	}
	undo := tx.unpairedToUndo(sv)
	// A newer apply does not wait for a lost node, so the parked children cannot return. The new ones then stay.
	if tx.has(feature.LastCopy) && slices.ContainsFunc(sv.record.Queue, Queued.isApply) && slices.ContainsFunc(undo, tx.unreachable) {
		return false
	}
	for _, c := range undo {
		tx.editOp(sv).Undoing = true
		tx.awaitStartInApply(sv, c)
		c = sv.children.Get(c.Key.Child)
		if c.Phase == Unplaced {
			tx.restoreChild(sv, c, nil, sv.record.Op.Problem)
		} else {
			tx.stopSlot(sv, c, whyChange) // startReplacement removes it after its exit
		}
	}
	return sv.record.Op.Left > 0
}

// unpairedToUndo returns the unpaired and hastened new children that must go before the parked ones return. Those
// that a remaining child names in after stay.
func (s *State) unpairedToUndo(sv *supervisor) (undo []*Child) {
	op := sv.record.Op
	returns := func(c *Child) bool { return c.Parked == parkedRunning }
	if len(op.Unpaired)+len(op.Hastened) == 0 || !slices.ContainsFunc(sv.parkedChildren(), returns) {
		return nil
	}
	goes := map[sup.ChildID]bool{}
	for _, id := range op.Unpaired {
		goes[id] = !s.hasTakenOver(sv, id)
	}
	added := map[sup.ChildID]bool{}
	for _, id := range addedChildren(op.Changes) {
		added[id] = true
	}
	for _, id := range op.Hastened {
		if c := sv.children.Get(id); c != nil && added[id] && sv.hasOldCopy(serviceOf(c)) {
			goes[c.Spec.ManifestID()] = true
		}
	}
	isNew := func(c *Child) bool { return added[c.Key.Child] && goes[c.Spec.ManifestID()] }
	for again := true; again; { // a dependency that stays keeps its own dependencies
		again = false
		for c := range sv.children.All() {
			for _, id := range c.Spec.After {
				if goes[id] && c.Parked == notParked && !isNew(c) {
					goes[id], again = false, true
				}
			}
		}
	}
	for c := range sv.children.All() {
		mayRun := !c.isDown() && !c.stopsWithoutRestart()
		if isNew(c) && (mayRun || c.Spec.PerNode) { // a member that stayed would bring back its whole set
			undo = append(undo, c)
		}
	}
	return undo
}

// hasTakenOver reports whether all replicas of a new set serve behind a route or published port. The apply has then
// failed for another child, and their removal would take the service down.
func (s *State) hasTakenOver(sv *supervisor, set sup.ChildID) bool {
	members := sv.replicas.members[set]
	for id := range members { // any order: all must pass
		if c := sv.children.Get(id); !s.isCopy(c) || !s.serves(c) {
			return false
		}
	}
	p := sv.record.Op.Problem
	return len(members) > 1 && p != nil && !strings.HasPrefix(string(p.Child), string(set)+".")
}

// hasOldCopy reports whether a worker that the apply was to remove still runs as a copy of a service. The hastened
// copies have then not taken over, and can go without a gap.
func (sv *supervisor) hasOldCopy(svc service) bool {
	return slices.ContainsFunc(sv.record.Op.Changes, func(ch sup.Change) bool {
		c := sv.children.Get(ch.Child)
		return ch.Action == sup.ChangeStop && c != nil && !c.IsSupervisor() && c.isReady() && svc.isIn(sv.record.Name, c.Spec)
	})
}

// returnParked brings back the parked children at the end of a failed or interrupted apply. A child is removed instead
// if it would run beside one that may have taken over its work.
func (tx *txn) returnParked(sv *supervisor, stopping bool) {
	if !sv.inRollingUpdate() {
		return
	}
	tx.withdrawEarlySets(sv)
	undoIsUnfinished := len(tx.unpairedToUndo(sv)) > 0 // a stop or a newer apply does not wait for it
	for _, c := range sv.parkedChildren() {
		claims := claimsOf(sv.record.Name, c.Spec)
		isHandedOver := slices.ContainsFunc(sv.record.Op.Handovers, func(h Handover) bool {
			return slices.Contains(claims, h.Claim) && tx.hasClaim(sv.children.Get(h.To), h.Claim)
		})
		if isHandedOver || undoIsUnfinished || tx.hasRelocated(sv, c) {
			tx.dropParked(sv, c)
			continue
		}
		c = tx.editSlot(sv, c)
		starts := c.Parked == parkedRunning && !c.Halted && c.Why == whyNone // a hold may have deferred its stop or removal
		sv.replicas.remove(c)
		c.Parked = notParked
		sv.replicas.add(c)
		tx.assignNames(sv.record.Name, *c.ownSpec())
		if starts {
			c.waiveFirstStart() // a failed first start would remove it for good
		}
		if starts && !(stopping && c.IsSupervisor()) { // the stop can withdraw only the start of a worker
			tx.queueRestart(sv, c)
		}
	}
}
