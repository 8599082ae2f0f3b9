package fsm

import (
	"cmp"
	"slices"
)

// Turns, rollouts and dependencies are evaluated once per entry, after its commands. The decision
// to stop another replica thus sees every crash that the entry reports, and the scan of the
// children is shared by the whole batch. Lease renewals produce an entry every heartbeat, so
// min_healthy_time needs no timer.

// needsPacing reports whether a supervisor has work that paceSupervisor may advance.
func (sv *supervisor) needsPacing() bool {
	return len(sv.replicas.turns) > 0 || sv.record.hasSteps() || sv.hasGatedStarts()
}

// hasGatedStarts reports whether an unplaced child may have to wait for its dependencies.
func (sv *supervisor) hasGatedStarts() bool {
	return !sv.record.Spec.Strategy.InOrder() && (sv.dues > 0 || sv.wants > 0 && sv.replicas.dependents > 0)
}

// trackPacing registers a supervisor for pace if necessary.
func (s *State) trackPacing(sv *supervisor) {
	if !sv.paced && sv.needsPacing() {
		sv.paced, s.paced = true, append(s.paced, sv)
	}
}

// pace advances all supervisors that need pacing, in order of creation.
func (s *State) pace() {
	s.paced = slices.DeleteFunc(s.paced, func(sv *supervisor) bool {
		sv.paced = s.supervisors.get(sv.record.Name) == sv && sv.needsPacing()
		return !sv.paced
	})
	slices.SortFunc(s.paced, func(a, b *supervisor) int {
		return cmp.Compare(s.supervisors.place(a.record.Name), s.supervisors.place(b.record.Name))
	})
	for _, sv := range s.paced {
		s.touch(sv)
	}
	s.turn.pacing = !s.held
	s.advanceAll()
	s.turn.pacing = false
}

func (s *State) paceSupervisor(sv *supervisor) {
	if s.trackPacing(sv); !s.turn.pacing || !sv.paced || sv.record.stopping() {
		return
	}
	s.releaseTurns(sv)
	if sv.record.hasSteps() {
		s.advanceRollout(sv)
	}
	if sv.hasGatedStarts() {
		s.gateStarts(sv)
	}
}
