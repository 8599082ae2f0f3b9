package fsm

import "fmt"

// checkRollout verifies C20: steps and turns match the rollout.
func (s *State) checkRollout(sv *supervisor) error {
	rec, nested := sv.record, 0
	for c := range sv.children.All() {
		if c.Parked != notParked && (!sv.inRollingUpdate() || c.Phase != Unplaced || c.awaitsStart() || c.Step != nil) {
			return fmt.Errorf("C20: child %s is parked, but is in use or outside an apply", c.Key)
		}
		// Only a running rollout has steps, and only one that may still begin turns has queued or active
		// steps.
		switch {
		case c.Step == nil:
		case !rec.rolling(), (c.inStep(stepQueued) || c.inStep(stepActive)) && !rec.hasSteps():
			return fmt.Errorf("C20: child %s has step %d outside a rollout", c.Key, c.Step.State)
		case (c.inStep(stepActive) || c.inStep(stepNested)) && c.Turn == nil:
			return fmt.Errorf("C20: child %s is being replaced without a turn", c.Key)
		case c.inStep(stepNested):
			nested++
			if !c.IsSupervisor() || c.Phase != Running || !s.subtree(c).record.rolling() {
				return fmt.Errorf("C20: the rollout waits for child %s, which has none", c.Key)
			}
		}
	}
	switch {
	case rec.rolling() && (nested != rec.Rollout.Subtrees || !rec.applying() && !rec.restarting()), rec.restarting() && !rec.rolling():
		return fmt.Errorf("C20: supervisor %q has rollout %+v with operation %+v", rec.Name, rec.Rollout, rec.Op)
	case sv.needsPacing() && !sv.paced:
		return fmt.Errorf("C20: supervisor %q is not paced", rec.Name)
	}
	return nil
}
