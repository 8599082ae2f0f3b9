package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A single child that moves to another supervisor of its tree is removed by one step and started by another, and
// must not run twice meanwhile (S49a). The supervisor at which the two paths part records the relocation. Its
// branch, which is the direct child on each path, orders the steps.

// findRelocations returns the single workers that the apply moves from one branch of sv to another.
func (s *State) findRelocations(sv *supervisor) (relocations []Relocation) {
	n, next := sv.record.Name, sv.record.Op.Next
	if !s.has(feature.LastCopy) || sv.subs == 0 && len(subtreeSpecs(next)) == 0 {
		return nil
	}
	before, after := singleWorkers(s.currentWorkers(sv)), singleWorkers(manifestWorkers(n, next))
	removed, added := unitsMissingIn(before, after), unitsMissingIn(after, before)
	pairUnits(removed, added, func(u *unit) []string { return []string{string(u.id)} }, onlyMatch)
	pairUnits(removed, added, func(u *unit) []string { return u.entrance }, onlyMatch)
	pairUnits(removed, added, func(u *unit) []string { return u.claims }, onlyMatch)
	pairUnits(removed, added, func(u *unit) []string { return u.program }, onlyMatch)
	for _, old := range removed {
		if old.partner == nil || old.first.spec.IsJob() != old.partner.first.spec.IsJob() {
			continue
		}
		from, to := old.first.key, old.partner.first.key
		if from.Supervisor != to.Supervisor && branchOf(n, from) != branchOf(n, to) {
			r := Relocation{From: from, To: to}
			if c := s.Child(from); !c.isDown() && !c.Spec.IsJob() && sv.inRollingUpdate() {
				r.Old = s.specWithNames(c)
			}
			relocations = append(relocations, r)
		}
	}
	if !sv.inRollingUpdate() { // a group stops everything that it changes before it starts anything
		return relocations
	}
	return append(relocations, s.findRelocatedSets(sv)...)
}

// findRelocatedSets returns the relocations of sets, which may otherwise overlap with their successors. A set of sv
// itself needs them if it passes its fixed ports to a running sub-supervisor. One that leaves a sub-supervisor is not
// parked, so it needs a relocation to return after a failure, unless its service keeps a copy anyway.
func (s *State) findRelocatedSets(sv *supervisor) (relocations []Relocation) {
	n, next := sv.record.Name, sv.record.Op.Next
	current, declared := s.currentWorkers(sv), manifestWorkers(n, next)
	removed, added := unitsMissingIn(current, declared), unitsMissingIn(declared, current)
	pairUnits(removed, added, func(u *unit) []string { return []string{string(u.id)} }, onlyMatch)
	for _, old := range removed {
		from := s.Child(old.first.key)
		if old.partner == nil || len(old.children) == 1 && len(old.partner.children) == 1 || from.Spec.IsJob() {
			continue
		}
		r := Relocation{From: from.Key, To: old.partner.first.key, ToSet: old.partner.first.spec.ReplicaOf}
		source, destination := branchOf(n, r.From), branchOf(n, r.To)
		switch passesPorts := from.Spec.Port != 0 && old.partner.first.spec.Port != 0; {
		case source == destination:
		case from.Key.Supervisor == n && passesPorts && sv.children.Get(destination) != nil:
			for _, r.From.Child = range old.children {
				relocations = append(relocations, r)
			}
		case from.Key.Supervisor != n && sv.nextDeclares(source) && !s.keepsCopy(from):
			if running := s.runningSpecs(from.Key.Supervisor, old.children); len(running) > 0 {
				r.Old, r.Others = running[0], append(r.Others, running[1:]...)
				relocations = append(relocations, r)
			}
		}
	}
	return relocations
}

// runningSpecs returns the specs of those children of supervisor n that are not down.
func (s *State) runningSpecs(n sup.Name, ids []sup.ChildID) (specs []*sup.ChildSpec) {
	for _, id := range ids {
		if c := s.Child(sup.Key{Supervisor: n, Child: id}); !c.isDown() {
			specs = append(specs, s.specWithNames(c))
		}
	}
	return specs
}

// keepsCopy reports whether the apply must leave the service of c a proven copy throughout.
func (s *State) keepsCopy(c *Child) bool {
	if !s.isCopy(c) {
		return false
	}
	declared, parallel, _ := s.declaredCopies(serviceOf(c))
	return declared > parallel
}

// hasArrived reports whether the successor of a relocation, or another replica of its set, exists.
func (s *State) hasArrived(r Relocation) bool {
	home := s.supervisors.Get(r.To.Supervisor)
	return s.Child(r.To) != nil || home != nil && r.ToSet != "" && len(home.replicas.members[r.ToSet]) > 0
}

// A keyedSpec is a child, or its declaration in a manifest.
type keyedSpec struct {
	key  sup.Key
	spec *sup.ChildSpec
}

// manifestKey is the same for all replicas of a set.
func (w keyedSpec) manifestKey() sup.Key {
	return sup.Key{Supervisor: w.key.Supervisor, Child: w.spec.ManifestID()}
}

// currentWorkers returns the workers below sv, except those that are made from a template or are inside a replica.
func (s *State) currentWorkers(sv *supervisor) (workers []keyedSpec) {
	if sv.record.hasTemplate() {
		return nil
	}
	for c := range sv.children.All() {
		switch {
		case !c.isListed():
		case !c.IsSupervisor():
			workers = append(workers, keyedSpec{c.Key, c.Spec})
		case c.Spec.ReplicaOf == "" && c.Phase != Unplaced:
			workers = append(workers, s.currentWorkers(s.subtree(c))...)
		}
	}
	return workers
}

// manifestWorkers is currentWorkers for the manifest of supervisor n.
func manifestWorkers(n sup.Name, manifest *sup.Spec) (workers []keyedSpec) {
	for i := range manifest.Children {
		switch c := &manifest.Children[i]; {
		case c.Supervisor == nil:
			workers = append(workers, keyedSpec{sup.Key{Supervisor: n, Child: c.ID}, c})
		case c.ReplicaOf == "":
			workers = append(workers, manifestWorkers(n.Sub(c.ID), c.Supervisor)...)
		}
	}
	return workers
}

// singleWorkers removes the workers of which several may run.
func singleWorkers(workers []keyedSpec) []keyedSpec {
	copies := map[sup.Key]int{}
	for _, w := range workers {
		copies[w.manifestKey()]++
	}
	return slices.DeleteFunc(workers, func(w keyedSpec) bool { return copies[w.manifestKey()] > 1 || w.spec.PerNode })
}

// unitsMissingIn returns a unit for each set or single worker that others lacks, except for per-node sets.
func unitsMissingIn(workers, others []keyedSpec) (units []*unit) {
	isInOthers, byKey := map[sup.Key]bool{}, map[sup.Key]*unit{}
	for _, w := range others {
		isInOthers[w.manifestKey()] = true
	}
	for _, w := range workers {
		k := w.manifestKey()
		if isInOthers[k] || w.spec.PerNode {
			continue
		}
		if byKey[k] == nil {
			spec := *w.spec
			spec.ID = w.key.Child // a shared spec has none
			byKey[k] = addToUnit(&units, map[sup.ChildID]*unit{}, k.Supervisor, &spec)
		}
		byKey[k].children = append(byKey[k].children, w.key.Child)
	}
	return units
}

// separateRelocated ends the pairings of the removed units from which a worker moves anywhere but into their
// partner. The failure of that partner would bring the worker back beside its successor.
func (sv *supervisor) separateRelocated(removed []*unit) {
	n := sv.record.Name
	for _, r := range sv.record.Op.Relocations {
		for _, old := range removed {
			isSource := slices.Contains(old.children, branchOf(n, r.From))
			if isSource && old.partner != nil && !slices.Contains(old.partner.children, branchOf(n, r.To)) {
				old.separate()
			}
		}
	}
}

// branchesLeftFor returns the children of sv that must finish their steps before the child id may start or begin its
// own. A child whose heir is id does so anyway.
func (sv *supervisor) branchesLeftFor(id sup.ChildID) (branches []sup.ChildID) {
	n := sv.record.Name
	for _, r := range sv.record.Op.Relocations {
		c := sv.children.Get(branchOf(n, r.From))
		if branchOf(n, r.To) == id && c != nil && c.Step != nil && !c.inStep(stepDone) && c.Step.Heir != id {
			branches = append(branches, c.Key.Child)
		}
	}
	return branches
}

// checkRelocations returns a problem if no order of the steps stops each relocated worker before its successor starts.
// If their IDs differ, they may be unrelated children of one image, so the apply continues without that order.
func (tx *txn) checkRelocations(sv *supervisor) *sup.Problem {
	for _, r := range sv.record.Op.Relocations {
		from, to := branchOf(sv.record.Name, r.From), branchOf(sv.record.Name, r.To)
		switch {
		case !sv.waitsInCycle(from, to):
		case r.From.Child != r.To.Child:
			op := tx.editOp(sv)
			op.Relocations = slices.DeleteFunc(slices.Clone(op.Relocations), func(other Relocation) bool { return other.From == r.From })
		default:
			return &sup.Problem{Code: sup.CodeConflict, Supervisor: r.From.Supervisor, Child: r.From.Child, Detail: fmt.Sprintf(
				"%s must stop before it starts as %s, but the update of %s waits for %s; move it in an apply of its own",
				r.From, r.To, from, to)}
		}
	}
	return nil
}

// waitsInCycle reports whether the child to waits for the step of the child from, which in turn waits for it.
func (sv *supervisor) waitsInCycle(from, to sup.ChildID) bool {
	if !slices.Contains(sv.branchesLeftFor(to), from) {
		return false
	}
	target := sv.stepTarget(sv.children.Get(from))
	destination := &Child{Key: sup.Key{Supervisor: sv.record.Name, Child: to}, Spec: sv.nextSpec(to)}
	return target != nil && sv.waitsFor(target, destination, map[sup.ChildID]bool{})
}

// hasRelocated reports whether the parked child c is, or contains, a worker whose successor has stayed.
func (s *State) hasRelocated(sv *supervisor, c *Child) bool {
	return slices.ContainsFunc(sv.record.Op.Relocations, func(r Relocation) bool {
		return branchOf(sv.record.Name, r.From) == c.Key.Child && s.hasArrived(r)
	})
}

// withoutRelocated returns the previous spec of a child of sv, without the workers below it whose successors have stayed.
func (s *State) withoutRelocated(sv *supervisor, old *sup.ChildSpec) *sup.ChildSpec {
	if old.Supervisor == nil {
		return old
	}
	for _, r := range sv.record.Op.Relocations {
		path, isBelow := strings.CutPrefix(r.From.String(), string(sv.record.Name.Sub(old.ID))+"/")
		if isBelow && r.Others == nil && s.hasArrived(r) {
			old = withoutDescendant(*old, path)
		}
	}
	return old
}

// withoutDescendant removes a worker from a copy of a sub-supervisor's spec, and from the after of its siblings.
func withoutDescendant(spec sup.ChildSpec, path string) *sup.ChildSpec {
	first, rest, isNested := strings.Cut(path, "/")
	id, inner := sup.ChildID(first), *spec.Supervisor
	gone := namesOnlyOf(inner.Children, id)
	isGone := func(other sup.ChildID) bool { return slices.Contains(gone, other) }
	inner.Children = nil
	for _, c := range spec.Supervisor.Children {
		switch {
		case isNested && c.ID == id && c.Supervisor != nil:
			c = *withoutDescendant(c, rest)
		case isNested:
		case c.ID == id:
			continue
		case slices.ContainsFunc(c.After, isGone):
			c.After = append([]sup.ChildID(nil), slices.DeleteFunc(slices.Clone(c.After), isGone)...)
		}
		inner.Children = append(inner.Children, c)
	}
	spec.Supervisor = &inner
	return &spec
}

// namesOnlyOf returns id, and the ID of its set if it has no other replica among children.
func namesOnlyOf(children []sup.ChildSpec, id sup.ChildID) []sup.ChildID {
	for _, c := range children {
		isOtherReplica := func(other sup.ChildSpec) bool { return other.ID != id && other.ReplicaOf == c.ReplicaOf }
		if c.ID == id && c.ReplicaOf != "" && !slices.ContainsFunc(children, isOtherReplica) {
			return []sup.ChildID{id, c.ReplicaOf}
		}
	}
	return []sup.ChildID{id}
}

// returnRelocated brings back the workers that a failed apply has removed from a sub-supervisor without starting
// their successors. The parked ones have returned already.
func (tx *txn) returnRelocated(sv *supervisor) {
	for _, r := range sv.record.Op.Relocations {
		home := tx.supervisors.Get(r.From.Supervisor)
		if r.Old == nil || home == sv || !home.keepsRunning() || tx.hasArrived(r) {
			continue
		}
		remains := func(spec *sup.ChildSpec) bool { return home.children.Get(spec.ID) != nil }
		missing := slices.DeleteFunc(append([]*sup.ChildSpec{r.Old}, r.Others...), remains)
		if len(missing) == 0 {
			continue
		}
		// Its specs no longer list the worker, so the next apply has to compare its children.
		for _, c := tx.parent(home.record.Name); c != nil; _, c = tx.parent(c.Key.Supervisor) {
			tx.edit(tx.subtree(c)).Partial = true
		}
		for _, spec := range missing {
			tx.enqueue(home, Queued{StartChild: &StartChild{Supervisor: home.record.Name, Spec: spec}})
		}
	}
}
