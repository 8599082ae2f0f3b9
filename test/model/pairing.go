package model

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// The children of a story have no routes, ports, names or volumes, and all workers run one program. They are
// therefore paired by ID, or else if only one worker or supervisor is left on each side (S49).

// pair returns the successors of the removed children, and the manifest IDs of those without a partner.
func (s *Sup) pair(parts map[*Child]part) (successors map[*Child]sup.ChildID, unpartnered map[sup.ChildID]bool) {
	successors, unpartnered = map[*Child]sup.ChildID{}, map[sup.ChildID]bool{}
	if !s.singly() {
		return successors, unpartnered
	}
	olds, news := map[sup.ChildID][]*Child{}, map[sup.ChildID][]sup.ChildID{}
	oldIsSup, newIsSup := map[sup.ChildID]bool{}, map[sup.ChildID]bool{}
	for _, ch := range slices.Backward(s.Children) {
		id := ch.Spec.ManifestID()
		if parts[ch] != gone || ch.then == terminate {
			continue
		}
		if oldIsSup[id] = ch.isSup(); !ch.rests() && (ch.Started || ch.holdsSlot()) {
			unpartnered[id] = true
		}
		if ch.holdsSlot() {
			olds[id] = slices.Insert(olds[id], 0, ch)
		}
	}
	var resized []sup.ChildID
	for _, spec := range slices.Backward(s.change.next.Children) {
		id := spec.ManifestID()
		if s.child(spec.ID) == nil {
			news[id], newIsSup[id] = slices.Insert(news[id], 0, spec.ID), spec.Supervisor != nil
		} else if spec.ReplicaOf != "" {
			resized = append(resized, id)
		}
	}
	settle := func(old, next sup.ChildID) {
		for i := range min(len(olds[old]), len(news[next])) {
			successors[olds[old][i]] = news[next][i]
		}
		delete(olds, old)
		delete(unpartnered, old)
		delete(news, next)
	}
	for id := range olds { // any order: each ID is settled alone
		if news[id] != nil {
			settle(id, id)
		}
	}
	for _, id := range resized {
		settle(id, id)
	}
	for _, isSup := range []bool{false, true} {
		if old, next := ofKind(olds, oldIsSup, isSup), ofKind(news, newIsSup, isSup); len(old) == 1 && len(next) == 1 {
			settle(old[0], next[0])
		}
	}
	for id := range news { // any order: it is used as a set
		if len(unpartnered) > 0 {
			s.change.unpaired = append(s.change.unpaired, id)
		}
	}
	return successors, unpartnered
}

func ofKind[T any](units map[sup.ChildID]T, isSup map[sup.ChildID]bool, want bool) (ids []sup.ChildID) {
	for id := range units { // any order: callers use only a single result
		if isSup[id] == want {
			ids = append(ids, id)
		}
	}
	return ids
}

func (ch *Child) holdsSlot() bool { return ch.held() && !ch.owed }

// startUnpaired adds the unpaired new children once those without a partner have stopped, and reports whether it did.
func (s *Sup) startUnpaired() (added bool) {
	if !s.singly() || slices.ContainsFunc(s.Children, func(ch *Child) bool { return ch.step != nil && ch.step.unpartnered }) {
		return false
	}
	for _, spec := range s.change.next.Children {
		if s.child(spec.ID) == nil && slices.Contains(s.change.unpaired, spec.ManifestID()) {
			ch := s.add(spec)
			ch.part, ch.turn, ch.step, added = begins, &turn{}, &step{state: stepActive}, true
			s.change.added = append(s.change.added, ch)
			ch.want()
		}
	}
	return added
}

// parking is what a failed apply restores of a removed child that has no successor (S50a).
type parking string

const (
	parkedRunning parking = "running"
	parkedDown    parking = "down"
)

func (ch *Child) park(wasDown bool) {
	ch.cancelStart()
	ch.answer(sup.CodeChildNotFound)
	ch.part, ch.was, ch.step, ch.turn, ch.parked = "", nil, nil, nil, parkedRunning
	if wasDown {
		ch.parked = parkedDown
	}
}

func (s *Sup) removeParked() {
	for _, ch := range slices.Clone(s.Children) {
		if ch.parked != "" {
			s.remove(ch)
		}
	}
}

// interruptParking ends the parking without waiting for the unpaired new children to stop.
func (s *Sup) interruptParking() {
	if len(s.unpairedToUndo()) > 0 {
		s.removeParked()
	}
	s.returnParked()
}

// unpairedToUndo returns the new children that must go before the parked ones return.
func (s *Sup) unpairedToUndo() []*Child {
	if !slices.ContainsFunc(s.Children, func(ch *Child) bool { return ch.parked == parkedRunning }) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Children), func(ch *Child) bool {
		return !slices.Contains(s.change.added, ch) || ch.rests() || ch.then == terminate || ch.then == keep
	})
}

// undoUnpaired begins to remove the unpaired new children of a failed apply, and reports whether there were any.
func (s *Sup) undoUnpaired() bool {
	if s.change.undoing {
		return false
	}
	for _, ch := range s.unpairedToUndo() {
		if ch.part, s.change.undoing = begins, true; ch.held() {
			ch.stop(change)
		} else {
			s.restore(ch, nil, s.change.failed)
		}
	}
	return s.change.undoing
}

func (s *Sup) returnParked() {
	for _, ch := range s.Children {
		if ch.parked == parkedRunning && !ch.byHand && (s.Op != stopping || !ch.isSup()) {
			ch.queueRestart("")
		}
		ch.parked = ""
	}
}
