package model

import (
	"cmp"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Independent children are replaced individually, a quarter at a time. A failed replacement is
// reverted and ends the apply.

// place saves a replaced child so that it can be restored.
type place struct {
	spec      sup.ChildSpec
	rank      int
	idle      bool // it had exited
	down      bool // it was due but not running
	hand      bool // it was stopped manually
	exit      sup.ExitReason
	successor sup.ChildID // the new child that replaces a removed one
}

func (s *Sup) place(ch *Child) *place {
	waits := ch.due || ch.State == Wanted
	if ch.then == keep {
		return &place{spec: ch.Spec, rank: ch.rank, idle: true, hand: true}
	}
	return &place{spec: ch.Spec, rank: ch.rank, idle: ch.State == Down && !waits, down: waits, hand: ch.byHand, exit: ch.Exit}
}

// singly reports whether a change is under way that replaces children one by one.
func (s *Sup) singly() bool { return s.Op == applying && !s.inOrder() }

// installReplacement installs a stopped child's replacement, or restores the child if the apply has ended.
func (s *Sup) installReplacement(ch *Child) {
	if (s.change.cancelled || s.change.undoing) && ch.part == begins {
		s.restore(ch, ch.was, s.change.failed)
		return
	}
	if s.change.next == nil {
		s.doneWith(ch, "")
		ch.queueRestart("")
		return
	}
	next, was := s.follower(ch, ch.was.successor), ch.was
	if next != nil && next.ID == ch.Spec.ID {
		ch.Spec, ch.crashes, ch.probation = *next, 0, false
		if was.hand {
			s.kept(ch) // S47
		} else {
			ch.queueRestart("")
		}
		return
	}
	if next == nil && ch.step != nil && ch.step.parks {
		ch.park(was.idle)
		return
	}
	ch.part = gone
	s.remove(ch)
	if next != nil && s.child(next.ID) == nil {
		successor := s.add(*next)
		successor.part, successor.was, successor.turn, successor.step = begins, was, ch.turn, ch.step
	}
}

// halt aborts an apply and leaves untouched children unchanged.
func (s *Sup) halt(code sup.Code) {
	s.change.next = nil
	if s.change.failed == "" {
		s.change.failed = code
	}
	s.dropSteps(code)
	for _, ch := range slices.Clone(s.Children) {
		switch was := ch.was; {
		case ch.leaves():
			ch.part, ch.was, ch.halt = "", nil, ch.grouped
		case s.inOrder() && ch.part == begins && ch.due && was != nil:
			s.doneWith(ch, "")
			ch.Spec, ch.crashes, ch.due = was.spec, 0, !was.idle || len(ch.runs) > 0
			ch.byHand = was.hand && !ch.due
		case s.inOrder() && ch.part == begins && ch.due: // a new one
			ch.answer(code)
			s.remove(ch)
		}
	}
}

// follower returns the spec that replaces a child, or nil if the child is only removed.
func (s *Sup) follower(ch *Child, successor sup.ChildID) *sup.ChildSpec {
	if s.simple() {
		spec := *s.change.next.ChildTemplate
		spec.ID = ch.Spec.ID
		return &spec
	}
	return s.listed(cmp.Or(successor, ch.Spec.ID))
}

func (s *Sup) listed(id sup.ChildID) *sup.ChildSpec {
	for _, spec := range s.change.next.Children {
		if spec.ID == id {
			return &spec
		}
	}
	return nil
}

func (ch *Child) cancelStart() {
	if ch.due = false; ch.State == Wanted {
		ch.State = Down
	}
}

// revertChild ends an apply at a child that failed, and reverts that child (S50).
func (s *Sup) revertChild(ch *Child, code sup.Code) {
	was := ch.was
	s.doneWith(ch, "")
	ch.cancelStart()
	s.halt(code)
	s.restore(ch, was, code)
}

// restore gives a child's place back to its predecessor, or removes a child that had none.
func (s *Sup) restore(ch *Child, was *place, code sup.Code) {
	s.doneWith(ch, "")
	ch.cancelStart()
	if was == nil || !s.simple() && was.spec.ID != ch.Spec.ID {
		ch.answer(code)
		if s.remove(ch); was != nil {
			restored := s.add(was.spec)
			restored.turn, restored.Started, restored.rank = ch.turn, true, was.rank
			if was.hand {
				s.kept(restored)
			}
			slices.SortFunc(s.Children, func(a, b *Child) int { return a.rank - b.rank })
		}
		return
	}
	ch.Spec, ch.crashes, ch.probation, ch.halt = was.spec, 0, false, false
	if !was.idle || len(ch.runs) > 0 {
		ch.queueRestart("")
	} else {
		if ch.Exit == sup.ExitError || ch.Exit == sup.ExitKilled {
			ch.reverted = ch.Exit
		}
		ch.byHand, ch.Exit = was.hand, was.exit
	}
}
