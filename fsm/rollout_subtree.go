package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A rollout continues inside a running sub-supervisor as an operation of that supervisor (S56).
// The parent waits for it, but never the other way round: stopping the subtree ends both.

// canRollInside reports whether c is a running sub-supervisor. A group that is blocked by a failing
// child does not qualify: it might never get to the rollout, so it is replaced as a whole.
func (s *State) canRollInside(c *Child) bool {
	if !c.IsSupervisor() || c.Phase != Running || s.subtree(c).record.stopping() || s.subtree(c).record.isLooping() {
		return false
	}
	if sub := s.subtree(c); sub.inTransition() {
		for c := range sub.children.All() {
			if c.NotBefore != 0 || s.lacksNode(c) {
				return false
			}
		}
	}
	return true
}

// subtreesToRoll returns the new specs of the sub-supervisors that an apply updates from within.
func (s *State) subtreesToRoll(sv *supervisor, next *sup.Spec, changes []sup.Change) map[sup.ChildID]*sup.ChildSpec {
	if !s.has(feature.Rollouts) || sv.subs == 0 {
		return nil
	}
	// onlyInside marks the children of which only the nested manifest changes. affected counts the
	// children that the apply starts, stops or restarts.
	onlyInside, affected := map[sup.ChildID]bool{}, 0
	for _, ch := range changes {
		if ch.Child != "" && ch.Action != sup.ChangeSet {
			affected++
			onlyInside[ch.Child] = slices.Equal(ch.Fields, []string{"supervisor"})
		}
	}
	// In a group, the change of another child may restart the sub-supervisor anyway.
	if next.Strategy.InOrder() && (affected > 1 && !s.retunesSubtrees(sv, next, onlyInside) || s.blockingChild(sv) != nil) {
		return nil
	}
	subtrees := map[sup.ChildID]*sup.ChildSpec{}
	for i := range next.Children {
		spec := &next.Children[i]
		c := sv.children.Get(spec.ID)
		if !onlyInside[spec.ID] || !s.canRollInside(c) || c.Spec.Supervisor.Strategy != spec.Supervisor.Strategy {
			continue
		}
		// Retained keys (edit_removed_keys.go) return only when their sub-supervisor starts. If some wait
		// for this spec, the sub-supervisor is therefore restarted rather than updated from within.
		if s.removedKeysOf(sv.record.Name.Sub(spec.ID), spec.Supervisor) == nil {
			subtrees[spec.ID] = spec
		}
	}
	return subtrees
}

// retunesSubtrees reports whether all the affected children of sv are sub-supervisors that can be updated from within,
// and at most one of them starts or stops anything. A new default of their restart intensity then restarts no group.
func (s *State) retunesSubtrees(sv *supervisor, next *sup.Spec, onlyInside map[sup.ChildID]bool) bool {
	declared, disruptive := specsByID(next), 0
	for id, isInside := range onlyInside { // any order: all must pass
		c, spec := sv.children.Get(id), declared[id]
		if !isInside || !s.canRollInside(c) || s.removedKeysOf(sv.record.Name.Sub(id), spec.Supervisor) != nil {
			return false
		}
		if c.Spec.Supervisor.Strategy != spec.Supervisor.Strategy {
			return false
		}
		disrupts := func(ch sup.Change) bool { return ch.Action != sup.ChangeSet }
		if slices.ContainsFunc(treeDiff(c.Spec.Supervisor, spec.Supervisor), disrupts) || s.subtree(c).record.Partial {
			disruptive++
		}
	}
	return disruptive <= 1 && s.has(feature.NestedWaits)
}

// subManifest turns spec, which declares a sub-supervisor in the manifest parent, into a manifest of its
// own. The result has the sub-supervisor's full name, and inherits the parent's selector if it sets none.
func subManifest(parentName sup.Name, parent *sup.Spec, spec *sup.ChildSpec) *sup.Spec {
	m := *spec.Supervisor
	m.Name, m.Selector = parentName.Sub(spec.ID), cmp.Or(m.Selector, parent.Selector, sup.LocalFirst)
	return &m
}

// levels yields a manifest and the manifests of all its sub-supervisors, with names and selectors.
func levels(spec *sup.Spec) iter.Seq[*sup.Spec] {
	return func(yield func(*sup.Spec) bool) {
		for queue := []*sup.Spec{spec}; len(queue) > 0; queue = queue[1:] {
			m := queue[0]
			if !yield(m) {
				return
			}
			for i := range m.Children {
				if m.Children[i].Supervisor != nil {
					queue = append(queue, subManifest(m.Name, m, &m.Children[i]))
				}
			}
		}
	}
}

// withSubtreeChanges replaces the restart of each subtree by the changes inside it, as ID/CHILD.
func (s *State) withSubtreeChanges(
	sv *supervisor, next *sup.Spec, changes []sup.Change, subtrees map[sup.ChildID]*sup.ChildSpec,
) []sup.Change {
	if len(subtrees) == 0 {
		return changes
	}
	var all []sup.Change
	for _, ch := range changes {
		spec := subtrees[ch.Child]
		if spec == nil || ch.Action != sup.ChangeRestart {
			all = append(all, ch)
			continue
		}
		ch.Action = sup.ChangeSet
		all = append(all, ch)
		m := subManifest(sv.record.Name, next, spec)
		sub := s.supervisors.Get(m.Name)
		inner, _ := s.changes(sub, m) // beginSubtree reports a refusal when the turn comes
		for _, in := range s.withSubtreeChanges(sub, m, inner, s.subtreesToRoll(sub, m, inner)) {
			in.Child = nestedID(ch.Child, in.Child)
			all = append(all, in)
		}
	}
	return all
}

// clearNestedFailures forgets the failed and cancelled rollouts below sv after a successful apply,
// which does not enter subtrees that already match the manifest.
func (tx *txn) clearNestedFailures(sv *supervisor) {
	if sv.subs == 0 {
		return
	}
	for c := range sv.children.All() {
		if !c.IsSupervisor() || c.Phase != Running {
			continue
		}
		sub := tx.subtree(c)
		if r := sub.record.Rollout; r != nil && r.Status != sup.RolloutSucceeded && sub.record.Op == nil {
			tx.edit(sub).Rollout = nil
		}
		tx.clearNestedFailures(sub)
	}
}

// partialSubtrees lists the sub-supervisors whose stored spec matches next although an unfinished or
// failed rollout has left their children with other specs.
func (s *State) partialSubtrees(sv *supervisor, next *sup.Spec) (changes []sup.Change) {
	if sv.subs == 0 {
		return nil
	}
	for i := range next.Children {
		spec := &next.Children[i]
		c := sv.children.Get(spec.ID)
		isRunningSubtree := c != nil && c.IsSupervisor() && c.Phase == Running
		if !isRunningSubtree || !s.subtree(c).record.Partial {
			continue
		}
		if len(s.asCompared(c, spec.Supervisor).RestartFields(*spec)) > 0 { // the diff of the specs lists it
			continue
		}
		if inner, _ := s.changes(s.subtree(c), subManifest(sv.record.Name, next, spec)); len(inner) > 0 {
			changes = append(changes, sup.Change{Action: sup.ChangeRestart, Child: spec.ID, Fields: []string{"supervisor"}})
		}
	}
	return changes
}

// reopenGaps makes a scale enter the sub-supervisors above its set if a replica was removed manually.
// Their specs still list that replica, so the apply would skip them as unchanged.
func (tx *txn) reopenGaps(scale *ApplyManifest) {
	set := *scale.Scaled
	spec, sub := nestedSpec(&scale.Spec, set.Supervisor), tx.supervisors.Get(set.Supervisor)
	if !tx.has(feature.ScaleFillsGaps) || spec == nil || sub == nil || tx.checkETag(scale) != nil {
		return
	}
	missing := func(r sup.ChildSpec) bool {
		c := sub.children.Get(r.ID)
		return r.ReplicaOf == set.Child && (c == nil || !c.isListed())
	}
	if !slices.ContainsFunc(spec.Children, missing) {
		return
	}
	for _, c := tx.parent(set.Supervisor); c != nil; _, c = tx.parent(c.Key.Supervisor) {
		tx.edit(tx.subtree(c)).Partial = true
	}
}

// beginSubtree continues the rollout inside c, unless c is busy with another operation.
func (tx *txn) beginSubtree(sv *supervisor, c *Child, t *Turn) bool {
	sub := tx.subtree(c)
	if sub.record.Op != nil || sub.inTransition() {
		return false
	}
	c = tx.setTurn(sv, c, t)
	tx.setStepState(sv, c, stepNested)
	tx.editRollout(sv).Subtrees++
	if sv.record.restarting() {
		r := sv.record.Rollout
		tx.beginRestart(sub, noRequest, &RollingRestart{Healthy: r.Healthy, Secret: r.Secret, Force: r.Force})
		return true
	}
	tx.edit(sub).Partial = true
	m := subManifest(sv.record.Name, cmp.Or(sv.record.Op.Next, sv.record.Spec), c.Step.Subtree)
	res := tx.beginApply(sub, noRequest, "", &ApplyManifest{Spec: *m, Force: sv.record.Rollout.Force})
	if res.Status != Pending {
		tx.finishSubtree(sub, res.Problem)
	}
	return true
}

// finishSubtree reports the end of a nested rollout to the parent, and updates the spec from which
// the parent would restart the subtree.
func (tx *txn) finishSubtree(sub *supervisor, p *sup.Problem) {
	sv, c := tx.rolloutParent(sub)
	if sv == nil {
		return
	}
	switch target := c.Step.Subtree; {
	case target == nil: // a rolling restart changes no spec
	case p == nil:
		tx.edit(sub).Partial = false
		c = tx.storeSpec(sv, c, target)
	default:
		spec := *c.Spec
		spec.Supervisor = sub.partialManifest(spec.Supervisor, target.Supervisor)
		c = tx.storeSpec(sv, c, &spec)
	}
	c = tx.setTurn(sv, c, nil)
	c.Step = nil
	tx.editRollout(sv).Subtrees--
	if p != nil {
		tx.failRollout(sv, p)
	}
}

// partialManifest describes sv after a failed rollout from old to target: completed replacements
// stay, and unfinished ones count as not begun.
func (sv *supervisor) partialManifest(old, target *sup.Spec) *sup.Spec {
	current := map[sup.ChildID]*sup.ChildSpec{}
	for c := range sv.children.All() {
		if c.Spec.OneOff {
			continue
		}
		if c.Part != PartStarts {
			current[c.Key.Child] = c.ownSpec()
		} else if c.Swap != nil {
			current[c.Swap.Old.ID] = c.Swap.Old
		}
	}
	inEffect, other := old, target // the settings and the order come from inEffect
	if r := sv.record.Rollout; r != nil && r.Adopted {
		inEffect, other = target, old
	}
	inOld, inTarget := specsByID(old), specsByID(target)
	manifest := *inEffect
	manifest.Children = nil
	seen := map[sup.ChildID]bool{}
	for _, spec := range slices.Concat(inEffect.Children, other.Children) {
		switch id := spec.ID; {
		case seen[id]:
		case current[id] != nil:
			manifest.Children = append(manifest.Children, *current[id])
		case inOld[id] != nil && inTarget[id] != nil: // it has exited or was terminated, and returns with the subtree
			manifest.Children = append(manifest.Children, spec)
		}
		seen[spec.ID] = true
	}
	return &manifest
}

func subtreeInterrupted(k sup.Key) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeSupervisorStopped, Supervisor: k.Supervisor, Child: k.Child,
		Detail: fmt.Sprintf("sub-supervisor %s stopped or began to fail before it could be updated", k),
	}
}
