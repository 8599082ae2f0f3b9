package fsm

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// nodeDown declares a session dead (L4).
func (tx *txn) nodeDown(c *NodeDown) Result {
	m := tx.member(c.Node)
	if !m.isLiveIn(c.Session) {
		return stale()
	}
	if !c.Proven { // commands with on_disconnect: keep may still be running
		tx.disconnect(m, c.Why, c.Crash)
		return Result{Status: OK}
	}
	tx.forgetOrphans(c.Node)
	tx.setNode(m, MemberDown)
	tx.loseNode(m, c.Why, byFailure, c.Crash)
	return Result{Status: OK}
}

// loseNode frees the slots of an ended session. It emits one event with all affected children, and then
// handles each supervisor in creation order (S23). failed is byFailure or byLeave. crash identifies the
// code that crashed the node, if known.
func (tx *txn) loseNode(m *member, why string, failed bool, crash *sup.Crash) {
	if why != whyLeft || !tx.has(feature.RelayAfterLeave) {
		tx.failDeliveries(m.node.Name)
	}
	if failed {
		e := sup.Event{Type: sup.EventNodeFailureDetected, Node: m.node.Name, Reason: truncate(why, maxReason)}
		if why == whyReregistered {
			e.Reason = tx.text("it restarted or its lease expired")
		}
		if slots := slices.DeleteFunc(tx.affected(m), (*Child).Disconnected); len(slots) > 0 {
			e.AffectedChildren = make([]sup.Key, len(slots))
			for i, c := range slots {
				e.AffectedChildren[i] = c.Key
			}
		}
		tx.emit(e)
	}
	tx.loseSlots(m, Loss{Why: why, Failed: failed, Crash: crash})
}

// loseSlots begins to free a member's slots, except those that this entry marked as disconnected.
func (tx *txn) loseSlots(m *member, l Loss) {
	// member.lose takes over all of m.slots, so the disconnected slots are taken out first and put back
	// afterwards.
	disconnected := m.matching((*Child).Disconnected)
	for _, c := range disconnected {
		m.slots.drop(c.Seat)
	}
	first := m.slots.first()
	if first != nil {
		tx.lostSlots += m.slots.len()
		l.Session = first.Session
		m.lose(l)
	}
	for _, c := range disconnected {
		c.Seat = tx.nextTicket() // seats must be above those of the lost slots
		m.slots.add(c)
	}
	if first != nil {
		tx.freeSome(m)
	}
}

// freeSome frees slots of ended sessions, oldest first, within the entry's budget.
func (tx *txn) freeSome(m *member) {
	for m.lost.len() > 0 && tx.childBudget > 0 {
		loss := m.node.Losses[0]
		slots := tx.nextLost(&m.lost, tx.childBudget)
		tx.childBudget -= len(slots)
		for len(slots) > 0 {
			sv := tx.supervisors.Get(slots[0].Key.Supervisor)
			if sv == nil {
				panic("fsm: loss: a supervisor was removed before its children")
			}
			n := inOneSupervisor(slots)
			tx.freeLost(sv, slots[:n], loss.Why, loss.Failed, loss.Crash)
			tx.advanceAll() // ancestors come first in slots, and react before the losses below them are handled
			slots = slots[n:]
		}
		if next := m.lost.first(); next == nil || next.Session != loss.Session {
			m.cleared()
		}
	}
}

// nextLost returns about limit slots of the oldest lost session, in placement order. A group's
// slots are never split, because they are handled in one decision (S23).
func (s *State) nextLost(from *slotIndex, limit int) []*Child {
	session := from.first().Session
	slots := make([]*Child, 0, min(limit, from.len()))
	takenGroups := map[sup.Name]bool{}
	for c := range from.all() {
		if len(slots) >= limit || c.Session != session {
			break
		}
		of := c.Key.Supervisor
		sv := s.supervisors.Get(of)
		if limit >= from.len() || !sv.record.Spec.Strategy.InOrder() {
			slots = append(slots, c)
			continue
		}
		if takenGroups[of] {
			continue
		}
		takenGroups[of] = true
		for other := range sv.children.All() {
			if other.Session == session {
				slots = append(slots, other)
			}
		}
	}
	s.sortInStartOrder(slots)
	return slots
}

// inOneSupervisor returns the number of leading slots that belong to the same supervisor.
func inOneSupervisor(slots []*Child) int {
	n := 1
	for n < len(slots) && slots[n].Key.Supervisor == slots[0].Key.Supervisor {
		n++
	}
	return n
}

// affected returns the slots of a member's session, by supervisor creation and then start order
// (S23).
func (s *State) affected(m *member) []*Child {
	slots := slices.AppendSeq(make([]*Child, 0, m.slots.len()), m.slots.all())
	s.sortInStartOrder(slots)
	return slots
}

// sortInStartOrder sorts slots by the creation of their supervisors and in start order.
func (s *State) sortInStartOrder(slots []*Child) {
	position := map[sup.Name]uint64{}
	for i, c := range slots {
		if of := c.Key.Supervisor; i == 0 || slots[i-1].Key.Supervisor != of {
			position[of] = ordered.Position(&s.supervisors, of)
		}
	}
	slices.SortFunc(slots, func(a, b *Child) int {
		if a.Key.Supervisor != b.Key.Supervisor {
			return cmp.Compare(position[a.Key.Supervisor], position[b.Key.Supervisor])
		}
		return cmp.Compare(a.Order, b.Order)
	})
}
