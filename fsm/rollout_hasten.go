package fsm

import (
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// New children normally start after the last turn. If the last copy of a service (rollout_copies.go) has no other
// copy to wait for, the copies that the manifest adds start first instead. Op.Hastened lists them.

// maxHastened bounds the replicas that start early for one turn. One proven copy is enough, and a set may have thousands.
const maxHastened = 8

// hastenCopies starts the other copies of a service, for which the turn of c waits, wherever the manifest has them.
// It reports whether any are coming.
func (tx *txn) hastenCopies(sv *supervisor, c *Child, svc service) bool {
	if tx.hastenBelow(tx.rolloutRoot(sv), c, svc) {
		return true
	}
	// The only other copies may be in the heir of c, which then starts beside it instead of in its turn.
	if c.Step.Heir == "" || c.Step.Heir == c.Key.Child || !sv.rollsOutManifest() {
		return false
	}
	heir := sv.nextSpec(c.Step.Heir)
	if heir == nil || !tx.canStartBeside(sv, heir, c, svc) {
		return false
	}
	step := tx.editStep(sv, c)
	step.Heir, step.Parks = "", true
	tx.editRollout(sv).Total++
	tx.hasten(sv, heir.ID)
	return true
}

// hastenBelow does the work of hastenCopies for one level of the rollout and those below it.
func (tx *txn) hastenBelow(sv *supervisor, last *Child, svc service) (isComing bool) {
	heirs, found := map[sup.ChildID]bool{}, 0
	for c := range sv.children.All() {
		switch {
		case c.inStep(stepNested):
			bringsCopy := c.Step.Subtree != nil && !c.contains(last) && svc.isIn(sv.record.Name, c.Step.Subtree)
			isComing = tx.hastenBelow(tx.subtree(c), last, svc) || bringsCopy || isComing
		case c.Step == nil || c.inStep(stepDone) || !sv.rollsOutManifest():
		default:
			heirs[c.Step.Heir] = true
			next := sv.stepTarget(c)
			if found == maxHastened || c.Key == last.Key || next == nil || !tx.canStartBeside(sv, next, last, svc) {
				continue
			}
			found++
			if c.inStep(stepQueued) {
				tx.hasten(sv, c.Key.Child)
			}
		}
	}
	if !sv.rollsOutManifest() {
		return isComing || found > 0
	}
	for _, spec := range sv.targetSpecs() {
		isCandidate := (found < maxHastened || spec.PerNode) && sv.children.Get(spec.ID) == nil && !heirs[spec.ID]
		if isCandidate && tx.canStartBeside(sv, &spec, last, svc) {
			found++
			if !tx.awaitsClaim(sv, &spec) {
				tx.hasten(sv, spec.ID)
			}
		}
	}
	return isComing || found > 0
}

func (tx *txn) hasten(sv *supervisor, id sup.ChildID) {
	if ids := sv.record.Op.Hastened; !slices.Contains(ids, id) {
		tx.editOp(sv).Hastened = append(slices.Clip(ids), id)
	}
}

// canStartBeside reports whether spec, a child of sv, brings a copy of a service that can start while last still runs.
func (s *State) canStartBeside(sv *supervisor, spec *sup.ChildSpec, last *Child, svc service) bool {
	n := sv.record.Name
	if !svc.isIn(n, spec) || spec.PerNode && !s.hasLiveNode(spec) {
		return false
	}
	if s.competes(n, spec, last, svc.worker.Node) {
		return false
	}
	above := sv.children.Get(branchOf(n, last.Key))
	return above == nil || !sv.waitsFor(spec, above, map[sup.ChildID]bool{})
}

// competes reports whether spec, a child of supervisor n, needs a port, name or volume that holder has on a node.
func (s *State) competes(n sup.Name, spec *sup.ChildSpec, holder *Child, node sup.NodeName) bool {
	held := claimsOf(holder.Key.Supervisor, s.specWithNames(holder))
	return slices.ContainsFunc(claimsOf(n, spec), func(claim string) bool {
		isPortOfAnotherNode := strings.HasPrefix(claim, portClaim) && spec.PerNode && spec.Selector.Node != node
		return slices.Contains(held, claim) && !isPortOfAnotherNode
	})
}

// awaitsClaim reports whether a new child of sv needs a port, name or volume of a child that is stopping.
func (s *State) awaitsClaim(sv *supervisor, spec *sup.ChildSpec) bool {
	for c := range s.busyWorkers(s.rolloutRoot(sv)) {
		if c.Phase == Stopping && s.competes(sv.record.Name, spec, c, c.Node) {
			return true
		}
	}
	return false
}

// waitsFor reports whether the start of spec waits, directly or not, until the step of c is over.
func (sv *supervisor) waitsFor(spec *sup.ChildSpec, c *Child, visited map[sup.ChildID]bool) bool {
	if visited[spec.ID] {
		return false
	}
	visited[spec.ID] = true
	if c.Step != nil && c.Step.Unpartnered && slices.Contains(sv.record.Op.Unpaired, spec.ManifestID()) {
		return true
	}
	awaited := slices.Concat(spec.After, sv.branchesLeftFor(spec.ID))
	if slices.Contains(awaited, c.Spec.ManifestID()) || slices.Contains(awaited, c.Key.Child) {
		return true
	}
	return len(awaited) > 0 && slices.ContainsFunc(sv.targetSpecs(), func(other sup.ChildSpec) bool {
		return slices.Contains(awaited, other.ManifestID()) && sv.waitsFor(&other, c, visited)
	})
}

// branchOf returns the child of supervisor n that is k or contains it, or "" if there is none.
func branchOf(n sup.Name, k sup.Key) sup.ChildID {
	below, isBelow := strings.CutPrefix(k.String(), string(n)+"/")
	if !isBelow {
		return ""
	}
	id, _, _ := strings.Cut(below, "/")
	return sup.ChildID(id)
}
