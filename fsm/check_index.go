package fsm

import (
	"fmt"
	"maps"
	"reflect"

	sup "github.com/supnode/supnode/supervisor"
)

// checkIndexes verifies the counts and lists that are derived from the records. A snapshot does not
// contain them.
func (s *State) checkIndexes() error {
	seats, pendingMoves, running := 0, 0, map[sup.NodeName]runningSlots{}
	for sv := range s.supervisors.All() {
		if err := sv.checkIndexes(); err != nil {
			return err
		}
		for c := range sv.children.All() {
			seats += countIf(c.Seat != 0)
			pendingMoves += countIf(c.Toward != "")
			if c.Phase == Running && c.Node != "" {
				r := running[c.Node]
				r.update(c, 1)
				running[c.Node] = r
			}
		}
	}
	if err := s.checkSlotIndexes(seats); err != nil {
		return err
	}
	if pendingMoves != s.pendingMoves {
		return fmt.Errorf("C9: %d children have a pending move; the index says %d", pendingMoves, s.pendingMoves)
	}
	if len(s.byName) != len(s.members) {
		return fmt.Errorf("C9: there are %d members; the index by name says %d", len(s.members), len(s.byName))
	}
	for _, m := range s.members {
		n := m.node.Name
		if s.byName[n] != m {
			return fmt.Errorf("C9: member %q is not indexed by its name", n)
		}
		if running[n] != m.running {
			return fmt.Errorf("C9: the running slots of %s are %+v; the index says %+v", n, running[n], m.running)
		}
	}
	return nil
}

func countIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// checkIndexes compares a supervisor's counts and indexes with its children.
func (sv *supervisor) checkIndexes() error {
	type counts struct{ active, occupied, wants, dues, subs, kept, scheduled int }
	var want counts
	name, onNode := sv.record.Name, map[sup.NodeName]int{}
	for c := range sv.children.All() {
		if sv.children.Get(c.Key.Child) != c {
			return fmt.Errorf("C4: child %s is not found under its id", c.Key)
		}
		want.active += countIf(c.Phase == Running)
		want.occupied += countIf(c.Phase != Unplaced)
		want.wants += countIf(c.Wants)
		want.dues += countIf(c.Due)
		want.subs += countIf(c.IsSupervisor())
		want.kept += c.Kept.size()
		want.scheduled += countIf(c.Schedule != nil)
		if c.Node != "" {
			onNode[c.Node]++
		}
	}
	switch got := (counts{sv.active, sv.occupied, sv.wants, sv.dues, sv.subs, sv.kept, sv.scheduled}); {
	case got != want:
		return fmt.Errorf("C9: supervisor %q has %+v; the index says %+v", name, want, got)
	case !maps.Equal(onNode, sv.onNode):
		return fmt.Errorf("C9: supervisor %q has slots on %v; the index says %v", name, onNode, sv.onNode)
	}
	return sv.checkReplicaIndex()
}

// checkReplicaIndex compares sv.replicas with the children. Rebuilding the members of the sets would be
// slow, so it counts the indexed members, and takes one off for each child that it finds among them.
func (sv *supervisor) checkReplicaIndex() error {
	want, unmatched := replicaIndex{members: sv.replicas.members, listened: sv.replicas.listened, mentions: sv.replicas.mentions}, 0
	for _, ids := range want.members { // any order: it is a sum
		unmatched += max(len(ids), 1) // an empty set must not be in the index, so it counts as an extra member
	}
	want.noteOp(sv.record.Op)
	for c := range sv.children.All() {
		want.updatePacing(c, 1)
		if set := c.indexedSet(); set != "" {
			if _, ok := want.members[set][c.Key.Child]; !ok {
				return fmt.Errorf("C20: child %s is missing from the index of its set", c.Key)
			}
			unmatched--
		}
	}
	if sv.record.Op != nil { // see mentioning
		want.mentions = sv.replicas.mentions
	}
	switch {
	case unmatched > 0:
		return fmt.Errorf("C20: the replica index of supervisor %q has %d extra members", sv.record.Name, unmatched)
	case !reflect.DeepEqual(want, sv.replicas):
		return fmt.Errorf("C20: supervisor %q has replica index %v, want %v", sv.record.Name, sv.replicas, want)
	}
	return nil
}

// checkSlotIndexes verifies that the lists of slots hold exactly the children that have a seat.
func (s *State) checkSlotIndexes(seats int) error {
	listed, lost := s.wanting.len(), 0
	if err := s.checkSlotIndex(&s.wanting, func(c *Child) bool { return c.Wants }); err != nil {
		return fmt.Errorf("C3: among the slots that await placement, %w", err)
	}
	for _, m := range s.members {
		for _, list := range []*slotIndex{&m.lost, &m.slots} {
			belongs := func(c *Child) bool { return c.Phase != Unplaced && c.Node == m.node.Name && m.indexOf(c) == list }
			if err := s.checkSlotIndex(list, belongs); err != nil {
				return fmt.Errorf("C3: among the slots of %s, %w", m.node.Name, err)
			}
			listed += list.len()
		}
		lost += m.lost.len()
	}
	if listed != seats {
		return fmt.Errorf("C3: %d slots have a seat, %d are listed", seats, listed)
	}
	if lost != s.lostSlots {
		return fmt.Errorf("C9: %d slots are held by ended sessions; the index says %d", lost, s.lostSlots)
	}
	return nil
}

func (s *State) checkSlotIndex(list *slotIndex, belongs func(*Child) bool) error {
	count, last := 0, uint64(0)
	for c := range list.all() {
		if !belongs(c) || c.Seat <= last || s.Child(c.Key) != c {
			return fmt.Errorf("%s is misplaced or outdated", c.Key)
		}
		count, last = count+1, c.Seat
	}
	if count != list.len() {
		return fmt.Errorf("%d are listed; the index says %d", count, list.len())
	}
	return nil
}
