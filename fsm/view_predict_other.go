package fsm

import "slices"

// prospectsOfContinuation predicts the placements for a CarryOn.
func (s *State) prospectsOfContinuation(most int) (prospects []Prospect) {
	left := entryBudget(most)
	for _, m := range s.members {
		if m.lost.len() > 0 && left > 0 {
			slots := s.nextLost(&m.lost, left)
			left -= len(slots)
			prospects = append(prospects, s.prospectsOfSlots(slots, m.node.Losses[0].Crash)...)
		}
	}
	for _, sv := range s.growing {
		if left <= 0 {
			break
		}
		if s.hasChildrenToAdd(sv) && !sv.record.Spec.Strategy.InOrder() { // otherwise they start in order
			initial := sv.prospectsOfInitial(sv.record.Op.Rest, left)
			left -= len(initial)
			prospects = append(prospects, initial...)
		}
	}
	return prospects
}

// withoutKept removes the prospects of keep slots from the loss of a session that leaves them held.
func (s *State) withoutKept(prospects []Prospect, kept bool) []Prospect {
	if !kept {
		return prospects
	}
	return slices.DeleteFunc(prospects, func(p Prospect) bool {
		c := s.Child(p.Child.Key)
		return c != nil && survivesDisconnect(c)
	})
}

func (s *State) prospectsOfActivate(req *Activate) []Prospect {
	sv, p := s.onDemandSupervisor(req.Key.Supervisor)
	if p != nil {
		return nil
	}
	switch c := sv.children.Get(req.Key.Child); {
	case c == nil && req.Create && sv.record.simple():
		spec := sv.record.placing().ChildTemplate.Make(req.Key.Child, req.Args)
		return sv.prospectsOfChild(&Child{Key: req.Key, Spec: &spec}, nil)
	case c != nil && c.passive():
		return sv.prospectsOfChildAs(c, sv.currentSpec(c))
	}
	return nil
}

func (s *State) prospectsOfAbandon(a *Abandon) []Prospect {
	if c := s.Child(a.Key); c != nil && c.Inc == a.Inc && c.Disconnected() {
		return s.prospectsOfSlots([]*Child{c}, nil)
	}
	return nil
}
