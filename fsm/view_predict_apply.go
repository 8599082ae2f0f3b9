package fsm

import sup "github.com/supnode/supnode/supervisor"

// prospectsOfApply predicts the placements for an apply that creates its supervisor or stops no
// children.
func (s *State) prospectsOfApply(c *ApplyManifest, most int) []Prospect {
	sv := s.supervisors.Get(c.Spec.Name)
	if sv == nil || sv.record.Status == sup.StatusStopped {
		return s.prospectsOfStart(&StartSupervisor{Spec: c.Spec, Home: c.Home}, most)
	}
	if !sv.idle() || s.mayApply(sv, &c.Spec) != nil {
		return nil
	}
	changes, _ := s.changes(sv, &c.Spec)
	for _, ch := range changes {
		if ch.Action == sup.ChangeStop || ch.Action == sup.ChangeRestart {
			return nil
		}
	}
	return sv.prospectsOf(&c.Spec)
}

// prospectsOfTakeOver predicts the placements after the exit that completes an apply's stop phase.
func (sv *supervisor) prospectsOfTakeOver(ended *Child) []Prospect {
	op := sv.record.Op
	if op.Next == nil || op.Down != 0 {
		return nil
	}
	for c := range sv.children.All() {
		if c.stoppedByApply() && c.Phase != Unplaced && c != ended {
			return nil
		}
	}
	return sv.prospectsOf(op.Next)
}

// prospectsOf predicts which children start when a manifest takes effect. An ordered supervisor
// starts only the first.
func (sv *supervisor) prospectsOf(next *sup.Spec) []Prospect {
	var prospects []Prospect
	add := func(c Child, spec sup.ChildSpec) bool {
		if spec.Selector == nil {
			spec.Selector = next.Selector
		}
		c.Spec = &spec
		p := sv.prospect(&c, nil)
		p.Spread = next.Spread
		prospects = append(prospects, p)
		return next.Strategy.InOrder()
	}
	if next.Strategy == sup.SimpleOneForOne {
		for _, c := range sv.replaced() {
			add(*c, *next.ChildTemplate)
		}
		return prospects
	}
	for _, spec := range next.Children {
		c := sv.children.Get(spec.ID)
		switch {
		case c == nil:
			c = &Child{Key: sup.Key{Supervisor: next.Name, Child: spec.ID}}
		case c.Due && c.NotBefore != 0: // the others wait with it (S20)
			return prospects
		case !c.stoppedByApply() && !c.Due:
			continue
		}
		if add(*c, spec) {
			break
		}
	}
	return prospects
}

// prospectsOfSwap predicts the placement of a stopped child's replacement in a rolling update.
func (s *State) prospectsOfSwap(sv *supervisor, c *Child) []Prospect {
	if sv.record.Op.Next == nil {
		return sv.prospectsOfChildAs(c, c.Spec)
	}
	if next := s.successor(sv, c); next != nil {
		return sv.prospectsOfChildAs(c, next)
	}
	return nil
}

// prospectsOfChildAs predicts the placements for a child with a new spec, or for its replacement.
func (sv *supervisor) prospectsOfChildAs(c *Child, spec *sup.ChildSpec) []Prospect {
	other := Child{Key: sup.Key{Supervisor: c.Key.Supervisor, Child: c.Key.Child}, Spec: spec, Order: c.Order, LastNode: c.LastNode, RestartCount: c.RestartCount}
	if !sv.record.simple() {
		other.Key.Child = spec.ID
	}
	return sv.prospectsOfChild(&other, nil)
}
