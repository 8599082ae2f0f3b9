package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// A failure ends the steps of a rollout, and with them the chance to revert a replacement. That must not happen to
// the last copy of a service before it is proven, or the failure of another child could leave a site with only a
// crashing version. Such a copy keeps a finished step, and the apply ends after its trial (S54a).

// needsTrial reports whether c, whose rollout is being halted, has yet to prove a version on which a service depends.
// known has the answers for the manifest IDs that were looked up before.
func (s *State) needsTrial(sv *supervisor, c *Child, known map[sup.ChildID]bool) bool {
	if !s.isCopy(c) || c.Step.Previous == nil || c.Why == whyChange || c.hasDeferredStart() || !s.isOnTrial(sv, c) {
		return false
	}
	needs, isKnown := known[c.Spec.ManifestID()]
	if !isKnown {
		others := s.otherCopies(serviceOf(c), sv, c)
		needs = isEmpty(others) || s.siblingToAwait(c, nil, nil, others) != nil
		known[c.Spec.ManifestID()] = needs
	}
	return needs
}

// isOnTrial reports whether the replacement c is starting, or serves but has yet to outlast its update.monitor.
func (s *State) isOnTrial(sv *supervisor, c *Child) bool {
	monitor := s.monitorTime(c)
	if sv.record.Rollout.Cancelled || monitor == 0 {
		return false
	}
	return c.Part == PartStarts || s.serves(c) && !s.available(c, monitor)
}

// continueTrial gives c the step with which a crash still reverts it to previous.
func (tx *txn) continueTrial(sv *supervisor, c *Child, previous *Swap) {
	tx.editChild(sv, c).Step = &Step{State: stepDone, Previous: previous}
	tx.editRollout(sv).OnTrial = true
}

// endTrials takes the steps from the children whose trial is over.
func (tx *txn) endTrials(sv *supervisor) {
	isOver := true
	for _, c := range slices.Collect(sv.children.All()) {
		switch {
		case !c.inStep(stepDone):
		case tx.isOnTrial(sv, c):
			isOver = false
		default:
			tx.editChild(sv, c).Step = nil
		}
	}
	if isOver {
		tx.editRollout(sv).OnTrial = false
	}
}
