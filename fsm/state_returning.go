package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A dynamic child returns if its supervisor recreates it at its next start, although no manifest declares
// it.

// returns reports whether the dynamic child c is part of the next start of its stopped supervisor rec.
// It implements the table in docs/internals/saved-state.md.
func (s *State) returns(t *tree, mode startMode, rec *Supervisor, c *Child) bool {
	if !s.has(feature.SavedState) {
		return mode == startResume || mode == startKeep
	}
	k := sup.Key{Supervisor: rec.Name, Child: c.ownSpec().ID}
	isKey := rec.isKey(k.Child)
	holdsKeys := c.IsSupervisor() && t.detached.hasRecordsWithin(rec.Name.Sub(k.Child))
	switch mode {
	case startNested:
		return isKey && s.childHasState(t, rec, c) || holdsKeys
	case startResume:
		return true
	case startKeep:
		if rec.hasTemplate() {
			return isKey || s.hasState(t, k) || rec.Exceeded
		}
		return !c.Finished || holdsKeys
	case startApply:
		return rec.hasTemplate() && s.childHasState(t, rec, c)
	}
	return false
}

// hasState reports whether the worker k of tree t has a checkpoint, an alarm or a waiting message.
func (s *State) hasState(t *tree, k sup.Key) bool {
	var kept *Kept
	if c := s.Child(k); c != nil {
		kept = c.Kept
	} else if d := t.detached.Get(k); d != nil {
		kept = d.Kept
	}
	return kept.isState() || s.messages.inboxes.Get(k) != nil
}

// childHasState is hasState for the child c of rec, and also counts the arguments of a key.
func (s *State) childHasState(t *tree, rec *Supervisor, c *Child) bool {
	k := sup.Key{Supervisor: rec.Name, Child: c.ownSpec().ID}
	return s.hasState(t, k) || s.has(feature.LastingState) && rec.isKey(k.Child) && rec.hasOwnArgs(c)
}

// detachedRecord returns what a sub-supervisor needs to bring back its dynamic child c.
func (s *State) detachedRecord(sv *supervisor, c *Child) *Child {
	record := &Child{Spec: s.specWithNames(c), Order: c.Order, OnDemand: c.OnDemand, Halted: c.Halted}
	if sv.record.hasTemplate() {
		record.setOwnArgCount(len(sv.ownArgs(c))) // the template may change before it returns
	}
	if template := sv.record.Spec.ChildTemplate; sv.record.hasTemplate() &&
		record.Spec.Behavior != template.Behavior && s.has(feature.RetainedKeys) {
		record.Spec = new(*record.Spec)
		// Retained keys return to a template with their behavior (templateID). A passive key may still
		// have the behavior of an earlier template.
		record.Spec.Behavior = template.Behavior
	}
	return record
}

// returningSpec returns the spec with which the child c of old joins the manifest next.
func returningSpec(old *supervisor, next *sup.Spec, c *Child) sup.ChildSpec {
	if next.Strategy != sup.SimpleOneForOne {
		return *c.Spec
	}
	spec := next.ChildTemplate.Make(c.Spec.ID, old.ownArgs(c))
	spec.Names = c.Spec.Names
	return spec
}

// nestedReturning returns the detached records that fit into spec, the manifest of sub-supervisor n.
func (t *tree) nestedReturning(n sup.Name, spec *sup.Spec) (fitting []*Child) {
	records := t.detached.recordsOf(n)
	if len(records) == 0 {
		return nil
	}
	taken := takenIDs(spec)
	for _, c := range records {
		// A record is either a key, which needs a template, or a sub-supervisor, which needs a parent
		// without one.
		if !taken[c.Spec.ID] && c.IsSupervisor() != (spec.Strategy == sup.SimpleOneForOne) {
			fitting = append(fitting, c)
		}
	}
	return fitting
}

// ReturningSubtree returns the spec with which the added sub-supervisor k returns when its parent starts
// again, or nil.
func (s *State) ReturningSubtree(k sup.Key) *sup.Spec {
	if t := s.trees.Get(TopLevel(k.Supervisor)); t != nil {
		if c := t.detached.records[k.Supervisor][k.Child]; c != nil {
			return c.Spec.Supervisor
		}
	}
	return nil
}

// takenIDs returns the IDs of the children and replica sets of a manifest.
func takenIDs(spec *sup.Spec) map[sup.ChildID]bool {
	taken := map[sup.ChildID]bool{}
	for i := range spec.Children {
		c := &spec.Children[i]
		taken[c.ID], taken[c.ManifestID()] = true, true
	}
	for i := range spec.EmptySets {
		taken[spec.EmptySets[i].Spec.ID] = true
	}
	return taken
}

// addExpected adds the children, at any depth, that a start of supervisor n from spec creates: the
// declared ones, and those that return to sub-supervisors. spec may be nil.
func (t *tree) addExpected(set keySet, n sup.Name, spec *sup.Spec) keySet {
	if spec == nil {
		return set
	}
	add := func(c *sup.ChildSpec) {
		set[sup.Key{Supervisor: n, Child: c.ID}] = true
		if c.Supervisor != nil {
			t.addExpected(set, n.Sub(c.ID), c.Supervisor)
		}
	}
	for i := range spec.Children {
		add(&spec.Children[i])
	}
	for _, c := range t.nestedReturning(n, spec) {
		add(c.Spec)
	}
	return set
}

// withNestedSubtrees returns the manifest of n with the dynamic sub-supervisors that return to it and
// to its descendants, so that they can be checked with it. Keys are represented by their template.
func (t *tree) withNestedSubtrees(n sup.Name, spec *sup.Spec) *sup.Spec {
	if spec.Strategy == sup.SimpleOneForOne || !t.detached.hasRecordsWithin(n) {
		return spec
	}
	children := slices.Clone(spec.Children)
	for _, c := range t.nestedReturning(n, spec) {
		children = append(children, *c.Spec)
	}
	whole := *spec
	whole.Children = nil
	for _, c := range children {
		if c.Supervisor != nil {
			c.Supervisor = t.withNestedSubtrees(n.Sub(c.ID), c.Supervisor)
		}
		whole.Children = append(whole.Children, c)
	}
	return &whole
}

// mayReturn checks a returning child against rec, which has the new manifest of its supervisor.
func (s *State) mayReturn(rec *Supervisor, c *sup.ChildSpec) *sup.Problem {
	if wrong := c.ArgsBeyond(); wrong != nil {
		return sup.InvalidSpec(wrong)
	}
	if p := s.checkBundles(c.Bundles()); p != nil || rec.hasTemplate() {
		return p
	}
	if p := checkStrategyFields(rec.Spec.Strategy, c); p != nil {
		return p
	}
	if p := mayKeep(rec, c); p != nil {
		return p
	}
	return maySchedule(rec, c)
}

// checkNestedStrategies refuses a manifest of n that removes the template of a sub-supervisor whose
// keys have state.
func (s *State) checkNestedStrategies(n sup.Name, spec *sup.Spec) *sup.Problem {
	if !s.has(feature.SavedState) {
		return nil
	}
	for i := range spec.Children {
		next := spec.Children[i].Supervisor
		if next == nil || next.Strategy == sup.SimpleOneForOne {
			continue
		}
		sub := n.Sub(spec.Children[i].ID)
		if s.hasKeysWithState(sub) {
			remedy := "to delete them, first apply a manifest without this supervisor"
			if s.has(feature.RetainedKeys) {
				remedy = "give the new supervisor another ID, or first apply a manifest without this one"
			}
			return invalidField("strategy",
				"supervisor %q must remain simple_one_for_one, because its keys have saved state; %s", sub, remedy)
		}
		if p := s.checkNestedStrategies(sub, next); p != nil {
			return p
		}
	}
	return nil
}

// hasKeysWithState reports whether keys would return after a restart of sub-supervisor n.
func (s *State) hasKeysWithState(n sup.Name) bool {
	t := s.trees.Get(TopLevel(n))
	if t == nil {
		return false
	}
	if sv := s.supervisors.Get(n); sv != nil && sv.record.hasTemplate() {
		for c := range sv.children.All() {
			if c.isRetainable() && s.returns(t, startNested, sv.record, c) {
				return true
			}
		}
	}
	return slices.ContainsFunc(t.detached.recordsOf(n), func(c *Child) bool {
		return !c.IsSupervisor() && !t.detached.Get(sup.Key{Supervisor: n, Child: c.Spec.ID}).Orphan
	})
}

// repeatedChild returns the returned child whose ID and spec a start_child repeats, or nil.
func (s *State) repeatedChild(req *StartChild) *Child {
	if req.Spec == nil || len(req.Args) > 0 {
		return nil
	}
	c := s.Child(sup.Key{Supervisor: req.Supervisor, Child: req.Spec.ID})
	if c == nil || !c.Returned || c.Why == WhyTerminate {
		return nil
	}
	recorded := sup.Spec{Children: []sup.ChildSpec{*c.LatestSpec()}}
	if !recorded.Matches(sup.Spec{Children: []sup.ChildSpec{*req.Spec}}) {
		return nil
	}
	return c
}
