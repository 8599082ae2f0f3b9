package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A routed child, which is a child with an HTTP route, may take an hour to start, for example because it
// listens on the wrong port. An apply that replaces such a child is a correction (S55a). This file finds
// the corrected children and restarts them; correctStart (rollout_takeover.go) decides when.
// A child whose update waits for its published ports (S50b), or whose start gives way, counts as routed here.

// correctedChildren returns the children of sv that are, or contain, a routed child whose first start or
// update is in progress and which next changes or removes. next may be nil.
func (s *State) correctedChildren(sv *supervisor, next *sup.Spec) (corrected []*Child) {
	// Without busy children and sub-supervisors, nothing is starting.
	if sv == nil || sv.record.hasTemplate() || sv.busy()+sv.subs == 0 {
		return nil
	}
	var specs map[sup.ChildID]*sup.ChildSpec
	if next != nil {
		specs = specsByID(next)
	}
	for c := range sv.children.All() {
		if s.corrects(specs[c.Key.Child], c) {
			corrected = append(corrected, c)
		}
	}
	return corrected
}

// corrects reports whether the spec next would end the start of the routed child c, or of a routed
// descendant. next is nil if the manifest omits c.
func (s *State) corrects(next *sup.ChildSpec, c *Child) bool {
	if next == nil {
		next = &sup.ChildSpec{}
	}
	if c.IsSupervisor() {
		return len(s.correctedChildren(s.subtree(c), next.Supervisor)) > 0
	}
	if c.Phase != Placed || !s.mustListen(c) && !s.givesWay(c) || c.hasRunItsSpec() {
		return false
	}
	if len(s.AwaitedPorts(c)) > 0 && !slices.EqualFunc(c.Spec.Publish, next.Publish, samePorts) {
		return true
	}
	if c.Spec.Route == nil {
		return len(c.Spec.RestartFields(*next)) > 0
	}
	// A running child adopts a new route, but a start would keep waiting for the old port.
	return next.Route == nil || next.Route.Port != c.Spec.Route.Port || len(c.Spec.RestartFields(*next)) > 0
}

func samePorts(a, b sup.PublishedPort) bool { return a.Listen == b.Listen && a.Port == b.Port }

// withCorrections adds the restarts that the correction of a first start needs: those of the corrected
// children, and those of the children that have yet to start, for which the apply then waits.
func (s *State) withCorrections(sv *supervisor, spec *sup.Spec, changes []sup.Change) []sup.Change {
	if !s.has(feature.PatientStarts) || len(changes) == 0 {
		return changes
	}
	corrected := map[*Child]bool{}
	for _, c := range s.correctedChildren(sv, spec) {
		if !c.Started() {
			corrected[c] = true
		}
	}
	if len(corrected) == 0 {
		return changes
	}
	return sv.withRestarts(changes, func(c *Child) bool { return corrected[c] || c.awaitsFirstStart() })
}

// replaceStart ends the start of a supervisor with the problem p, without undoing it, and begins the
// apply that corrects it.
func (tx *txn) replaceStart(sv *supervisor, correction Queued, p *sup.Problem) {
	tx.editOp(sv).Problem = p
	tx.noteCorrectedStart(sv)
	tx.endStart(sv, startCorrected)

	// An apply that finds no revision records the current specs as the first (reconstructRevision).
	// These specs have never worked, so a rollback must not find them.
	t := tx.editTree(sv.record.Name)
	revisions := t.Revisions
	tx.runAndAnswer(sv, correction)
	t.Revisions = revisions

	// No request awaits the other first starts any more, so a failure would remove them unnoticed.
	for _, c := range slices.Collect(sv.children.All()) {
		unaffected := c.Phase == Placed && c.Part == partNone && c.Step == nil
		if unaffected && !c.Started() && !sv.isService(c) {
			tx.editChild(sv, c).waiveFirstStart()
		}
	}
}

// noteCorrectedStart counts the manifest of a start that is corrected as a failed apply. It becomes no revision,
// although its children stay.
func (tx *txn) noteCorrectedStart(sv *supervisor) {
	t := tx.trees.Get(sv.record.Name)
	if t.manifest() == nil || t.Pending == nil || t.startMode() == startResume || !tx.has(feature.SafeDeploys) {
		return
	}
	tx.noteAttempted(sv, t.Pending, slices.Concat(t.Pending.Creation(), t.manifest().Creation()))
}
