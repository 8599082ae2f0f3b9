package fsm

import (
	"fmt"
	"reflect"
)

// checkRollout verifies C20: steps and turns match the rollout, and the replica index its children.
func (s *State) checkRollout(sv *supervisor) error {
	rec, nested := sv.record, 0
	// Rebuilding the members would be the largest cost of checking a snapshot, so they are counted.
	index, unmatched := replicaIndex{members: sv.replicas.members}, 0
	for _, ids := range index.members { // any order: it is a sum
		unmatched += max(len(ids), 1)
	}
	for c := range sv.children.All() {
		index.updatePacing(c, 1)
		if c.Spec.ReplicaOf != "" {
			if _, ok := index.members[c.Spec.ReplicaOf][c.Key.Child]; !ok {
				return fmt.Errorf("C20: child %s is missing from the index of its set", c.Key)
			}
			unmatched--
		}
		switch {
		case c.Step == nil:
		case !rec.rolling(), (c.inStep(StepQueued) || c.inStep(StepActive)) && !rec.hasSteps():
			return fmt.Errorf("C20: child %s has step %d outside a rollout", c.Key, c.Step.State)
		case (c.inStep(StepActive) || c.inStep(StepNested)) && c.Turn == nil:
			return fmt.Errorf("C20: child %s is being replaced without a turn", c.Key)
		case c.inStep(StepNested):
			nested++
			if !c.IsSupervisor() || c.Phase != Running || !s.subtree(c).record.rolling() {
				return fmt.Errorf("C20: the rollout waits for child %s, which has none", c.Key)
			}
		}
	}
	switch {
	case unmatched > 0:
		return fmt.Errorf("C20: the replica index of supervisor %q has %d extra members", rec.Name, unmatched)
	case !reflect.DeepEqual(index, sv.replicas):
		return fmt.Errorf("C20: supervisor %q has replica index %v, want %v", rec.Name, sv.replicas, index)
	case rec.rolling() && (nested != rec.Rollout.Subtrees || !rec.applying() && !rec.restarting()), rec.restarting() && !rec.rolling():
		return fmt.Errorf("C20: supervisor %q has rollout %+v with operation %+v", rec.Name, rec.Rollout, rec.Op)
	case sv.needsPacing() && !sv.paced:
		return fmt.Errorf("C20: supervisor %q is not paced", rec.Name)
	}
	return nil
}
