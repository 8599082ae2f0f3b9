package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Changes returns the changes that applying spec would make if no operation were in progress. spec
// must have its defaults filled in.
func (s *State) Changes(spec *sup.Spec) ([]sup.Change, *sup.Problem) {
	spec = s.expanded(spec)
	sv := s.supervisors.Get(spec.Name)
	if sv == nil || sv.record.Status == sup.StatusStopped {
		if p := s.mayStart(spec, PendingSecret(spec.Name)); p != nil {
			return nil, p
		}
		return spec.Creation(), nil
	}
	spec = format.For(spec, s.version).(*sup.Spec) // without the fields that this cluster version does not store
	if p := s.mayApply(sv, spec, PendingSecret(spec.Name)); p != nil {
		return nil, p
	}
	changes, p := s.changes(sv, spec)
	changes = s.withCorrections(sv, spec, sv.withRetries(spec, changes))
	return s.withSubtreeChanges(sv, spec, changes, s.subtreesToRoll(sv, spec, changes)), p
}

// changes returns the changes needed to match a manifest. One-off commands and children that are being
// terminated count as absent.
func (s *State) changes(sv *supervisor, spec *sup.Spec) ([]sup.Change, *sup.Problem) {
	diff, differing := sup.Spec.Diff, sup.ChildSpec.RestartFields
	if !s.has(feature.Rollouts) {
		diff, differing = sup.Spec.Changes, sup.ChildSpec.Differing
	}
	if p := cmp.Or(sv.checkScheduleChanges(spec), s.checkNestedStrategies(sv.record.Name, spec)); p != nil {
		return nil, p
	}
	current := *sv.record.Spec
	current.Children = make([]sup.ChildSpec, 0, sv.children.Len())
	subtrees := subtreeSpecs(spec)
	var restarts []sup.Change // children of a template are compared one by one, as a failed apply can leave them mixed
	for c := range sv.children.All() {
		switch {
		case !c.isListed():
		case !sv.record.hasTemplate():
			current.Children = append(current.Children, *s.asCompared(c, subtrees[c.Key.Child]))
		case c.passive(): // it gets the new template when it is activated
		default:
			next := spec.ChildTemplate.Make(c.Key.Child, sv.ownArgs(c))
			if fields := differing(*c.Spec, next); len(fields) > 0 {
				restarts = append(restarts, sup.Change{Action: sup.ChangeRestart, Child: c.Key.Child, Fields: fields})
			}
		}
	}
	changes := diff(current, *spec)
	isReorder := func(ch sup.Change) bool { return ch.Action == sup.ChangeReorder }
	if slices.ContainsFunc(changes, isReorder) && keepsOrder(&current, spec) && s.has(feature.GrowingSets) {
		changes = slices.DeleteFunc(changes, isReorder)
	}
	changes = append(changes, restarts...)
	changes = append(changes, s.partialSubtrees(sv, spec)...)
	if len(changes) > MaxChanges {
		return nil, &sup.Problem{
			Code: sup.CodeQuotaExceeded, Supervisor: sv.record.Name, Bound: MaxChanges,
			Detail: s.text("the manifest makes %d changes and the limit is %d; apply it in several steps, or stop the supervisor first",
				len(changes), MaxChanges),
		}
	}
	return changes, nil
}

// keepsOrder reports whether next begins with the children of current that it keeps, in their order, apart from
// new replicas of the sets that current has. A set has one place in the manifest, however many replicas it has.
func keepsOrder(current, next *sup.Spec) bool {
	positions, sets := map[sup.ChildID]int{}, map[sup.ChildID]bool{}
	for i := range current.Children {
		c := &current.Children[i]
		positions[c.ID], sets[c.ReplicaOf] = i, c.ReplicaOf != ""
	}
	for i := range current.EmptySets {
		sets[current.EmptySets[i].Spec.ID] = true
	}
	last, followsNewChild := -1, false
	for i := range next.Children {
		c := &next.Children[i]
		switch position, isKept := positions[c.ID]; {
		case !isKept:
			followsNewChild = followsNewChild || !sets[c.ReplicaOf]
		case position < last || followsNewChild:
			return false
		default:
			last = position
		}
	}
	return true
}

// ReportedChanges returns the changes of an apply to supervisor n as users see them: a child that stays stopped
// takes its new spec without a restart (S47).
func (s *State) ReportedChanges(n sup.Name, changes []sup.Change) []sup.Change {
	changes = slices.Clone(changes)
	for i, ch := range changes {
		if ch.Action != sup.ChangeRestart {
			continue
		}
		if c := s.Child(changedKey(n, ch)); c != nil && s.staysStopped(c) {
			changes[i].Action = sup.ChangeSet
		}
	}
	return changes
}

// changedKey returns the child that a change of supervisor n refers to, possibly as ID/CHILD.
func changedKey(n sup.Name, ch sup.Change) sup.Key {
	if !strings.Contains(string(ch.Child), "/") {
		return sup.Key{Supervisor: n, Child: ch.Child}
	}
	k, _ := n.Sub(ch.Child).Parent()
	return k
}
