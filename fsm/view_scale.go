package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Command returns the request for c, which is an apply without children. The leader resolves it into a
// full manifest with ScaleBase and Resize. Until then its etag never matches, so that it cannot remove any
// child.
func (c Scale) Command() Command {
	return Command{ApplyManifest: &ApplyManifest{Spec: sup.Spec{Name: TopLevel(c.Set.Supervisor)}, IfMatch: "unresolved", Scale: &c}}
}

// ScaleBase returns the current manifest that c modifies, conditional on its etag.
func (s *State) ScaleBase(c *Scale) (*ApplyManifest, *sup.Problem) {
	top := TopLevel(c.Set.Supervisor)
	for _, n := range []sup.Name{top, c.Set.Supervisor} {
		switch rec := s.Supervisor(n); {
		case rec == nil:
			return nil, s.supervisorNotFound(n)
		case rec.stopping() || rec.Status == sup.StatusStopped:
			return nil, s.supervisorStopped(rec)
		case rec.rolling() || rec.starting():
			return nil, c.conflict("a rollout is in progress; wait for it with `supnode wait %s`, or cancel it", n)
		}
	}
	apply := &ApplyManifest{Spec: s.currentSpec(s.supervisors.Get(top)), Home: s.Home(top), IfMatch: s.ETag(top), Force: c.Force}
	apply.Spec = s.withCurrentSubtrees(top, apply.Spec)
	if child := s.undeclaredInScale(c.Set.Supervisor, &apply.Spec); child != nil {
		return nil, c.conflict("that would remove %s, which is not in the manifest; declare or terminate it first", child.Key)
	}
	if p := cmp.Or(s.checkOtherForm(c), s.checkScaleDown(c)); p != nil {
		return nil, p
	}
	if s.has(feature.PartialApplies) {
		apply.Scaled = new(c.Set)
	}
	return apply, nil
}

// withCurrentSubtrees returns the manifest m of supervisor n with the specs that the children of its sub-supervisors
// have now. They differ if a start has continued after the failure of an apply, and a scale must not undo that.
func (s *State) withCurrentSubtrees(n sup.Name, m sup.Spec) sup.Spec {
	sv := s.supervisors.Get(n)
	if sv.subs == 0 && !sv.record.Partial {
		return m
	}
	m.Children = slices.Clone(m.Children)
	for i := range m.Children {
		spec := &m.Children[i]
		c := sv.children.Get(spec.ID)
		if c == nil || !c.isListed() {
			continue
		}
		switch {
		case !sv.record.Partial:
		case s.findUpwards(c, func(x *Child) bool { return x.Spec.ReplicaOf != "" }) != nil:
			*spec = *c.LatestSpec() // a manifest cannot give names to replicas
		default:
			*spec = *s.specWithNames(c)
		}
		if c.IsSupervisor() && c.Phase == Running && spec.Supervisor != nil {
			spec.Supervisor = new(s.withCurrentSubtrees(n.Sub(spec.ID), *spec.Supervisor))
		}
	}
	return m
}

// undeclaredInScale returns a manually added child that a scale in supervisor n would remove, or nil. The apply makes
// each subtree on the path match its declaration, and so each one that base rolls back after a failed apply.
func (s *State) undeclaredInScale(n sup.Name, base *sup.Spec) *Child {
	var subs []*Child
	for _, sub := s.parent(n); sub != nil; _, sub = s.parent(sub.Key.Supervisor) {
		subs = append(subs, sub)
	}
	changes, _ := s.Changes(base) // the apply reports a problem
	for _, change := range changes {
		k, _ := base.Name.Sub(change.Child).Parent()
		if _, sub := s.parent(k.Supervisor); sub != nil && change.Action == sup.ChangeStop && !slices.Contains(subs, sub) {
			subs = append(subs, sub)
		}
	}
	for _, sub := range subs {
		sv := s.subtree(sub)
		declared := keySet{}.add(sv.record.Name, sub.Spec.Supervisor)
		for child := range sv.children.All() {
			if !declared[child.Key] && !child.Spec.OneOff && !sv.record.hasTemplate() {
				return child
			}
		}
	}
	return nil
}

// checkOtherForm refuses a scale to one replica or none while a failed apply has left a child with the set's ID beside
// the set. The scale would leave it alone, and so more would run than the user has asked for.
func (s *State) checkOtherForm(c *Scale) *sup.Problem {
	if c.Count > 1 || c.Force || len(s.Replicas(c.Set)) == 0 {
		return nil
	}
	for other := range s.supervisors.Get(c.Set.Supervisor).children.All() {
		if other.Spec.ManifestID() == c.Set.Child && !belongsToSet(other.Key, c.Set) && !other.isDown() {
			return c.conflict("a failed apply has left %s beside the set; apply a manifest or roll back first", other.Key)
		}
	}
	return nil
}

// checkScaleDown refuses a scale whose rollout would fail at once, because it would keep only
// replicas that do not serve.
func (s *State) checkScaleDown(c *Scale) *sup.Problem {
	sv, replicas := s.supervisors.Get(c.Set.Supervisor), s.Replicas(c.Set)
	removed := func(r *Child) bool { return replicaNumber(r.ownSpec()) > c.Count }
	i := slices.IndexFunc(replicas, func(r *Child) bool { return removed(r) && s.serves(r) })
	if c.Force || i < 0 || !sv.pacesMoves(replicas[i]) {
		return nil
	}
	// This replica serves and would be removed. The rollout would first wait for one of those that stay.
	last := replicas[i]
	sibling := s.siblingToAwait(last, last.Spec.Update, nil, slices.Values(slices.DeleteFunc(replicas, removed)))
	if sibling == nil || !s.needsOperator(sibling) {
		return nil
	}
	return c.conflict("%s", s.lastReplicaProblem(last, sibling).Detail)
}

func (c *Scale) conflict(format string, args ...any) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeConflict, Supervisor: c.Set.Supervisor,
		Detail: fmt.Sprintf("cannot scale %s: %s", c.Set, fmt.Sprintf(format, args...)),
	}
}

// Resize returns the prepared manifest current with the new count. It changes nothing but the set, so
// conflicts that a failed apply has left among other children do not matter. If the replicas differ,
// each keeps its spec, and new ones get the one that Uniform chooses.
func (c *Scale) Resize(current sup.Spec, last *sup.Spec) (sup.Spec, *sup.Problem) {
	m, err := Uniform(current, last).Collapsed()
	if err != nil {
		return m, c.conflict("%s", err)
	}
	siblings := nestedSpec(&m, c.Set.Supervisor)
	i, p := c.find(siblings)
	if p != nil {
		return m, p
	}
	set := &siblings.Children[i]
	// Only the errors that the new count causes are reported.
	before := m.Validate()
	grows := c.Count > *set.Count
	set.Count = &c.Count
	wrong := slices.DeleteFunc(m.Validate(), func(e sup.FieldError) bool {
		return slices.ContainsFunc(before, func(old sup.FieldError) bool { return old.Location == e.Location })
	})
	if len(wrong) > 0 && (grows || c.Count < 0) {
		return m, sup.InvalidSpec(wrong)
	}
	// Expand the set on its own, so that errors in its siblings cannot prevent that. The selector keeps
	// the set from getting the default for a manifest that names none.
	alone := *set
	alone.After = nil
	if alone.Supervisor != nil {
		alone.Supervisor = new(withoutIDsOfReplicas(withoutSecondForms(*alone.Supervisor, nil)))
	}
	resized, wrong := sup.Spec{Selector: sup.LocalFirst, Children: []sup.ChildSpec{alone}}.WithoutVolumeDefaults().Prepared()
	if wrong != nil {
		return m, sup.InvalidSpec(wrong)
	}
	for j := range resized.Children {
		resized.Children[j].After = set.After
	}
	for j := range resized.EmptySets {
		resized.EmptySets[j].Index, resized.EmptySets[j].Spec.After = i, set.After
	}
	current = current.Clone()
	c.replaceSet(nestedSpec(&current, c.Set.Supervisor), resized, &sup.Spec{Children: siblings.Children[i+1:]})
	return current, nil
}

// withoutIDsOfReplicas returns the collapsed manifest m without the children that have the ID of a
// replica of a sibling set, at any depth. A failed apply can leave both.
func withoutIDsOfReplicas(m sup.Spec) sup.Spec {
	counts := map[sup.ChildID]int{}
	for _, c := range m.Children {
		if c.Count != nil {
			counts[c.ID] = *c.Count
		}
	}
	isReplica := func(id sup.ChildID) bool {
		set, n := splitReplicaID(id)
		return n > 0 && n <= counts[set]
	}
	children := make([]sup.ChildSpec, 0, len(m.Children))
	for _, c := range m.Children {
		if isReplica(c.ID) {
			continue
		}
		c.After = slices.DeleteFunc(slices.Clone(c.After), isReplica)
		if c.Supervisor != nil {
			c.Supervisor = new(withoutIDsOfReplicas(*c.Supervisor))
		}
		children = append(children, c)
	}
	m.Children = children
	return m
}

// find returns the position of the set in the collapsed manifest of its supervisor, which may be nil.
func (c *Scale) find(m *sup.Spec) (int, *sup.Problem) {
	p := &sup.Problem{
		Code: sup.CodeChildNotFound, Supervisor: c.Set.Supervisor, Child: c.Set.Child,
		Detail: fmt.Sprintf("the manifest of %q has no replica set %s; declare it with count and apply the manifest",
			TopLevel(c.Set.Supervisor), c.Set),
	}
	for i := 0; m != nil && i < len(m.Children); i++ {
		switch child := &m.Children[i]; {
		case child.ID != c.Set.Child:
		case child.Count != nil: // after a failed apply, the ID may also exist in another form
			return i, nil
		case child.PerNode:
			p = c.conflict("it has per_node, so the nodes determine its size")
		default:
			p = c.conflict("it is a single child; give it a count in the manifest and apply that")
		}
	}
	return 0, p
}

// replaceSet gives the expanded manifest m the replicas or the empty set of resized. Existing replicas
// keep their specs. later has the children that follow the set in the manifest, which gives the position
// of a set that had no replicas.
func (c *Scale) replaceSet(m *sup.Spec, resized sup.Spec, later *sup.Spec) {
	existing, follows := specsByID(m), specsByID(later)
	isReplica := func(r sup.ChildSpec) bool { return r.ReplicaOf == c.Set.Child }
	for i, r := range resized.Children {
		if was := existing[r.ID]; was != nil && isReplica(*was) {
			resized.Children[i] = *was
		}
	}
	at := slices.IndexFunc(m.Children, isReplica)
	if at < 0 {
		at = slices.IndexFunc(m.Children, func(r sup.ChildSpec) bool { return follows[r.ManifestID()] != nil })
	}
	if at < 0 {
		at = len(m.Children)
	}
	m.Children = slices.Insert(slices.DeleteFunc(m.Children, isReplica), at, resized.Children...)
	m.EmptySets = slices.DeleteFunc(m.EmptySets, func(e sup.EmptySet) bool { return e.Spec.ID == c.Set.Child })
	m.EmptySets = append(m.EmptySets, resized.EmptySets...)
	slices.SortStableFunc(m.EmptySets, func(a, b sup.EmptySet) int { return a.Index - b.Index })
}
