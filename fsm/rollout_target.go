package fsm

import (
	"cmp"
	"slices"
	"strconv"

	sup "github.com/supnode/supnode/supervisor"
)

// These functions look up what the manifest being applied, Op.Next, makes of a child.

// targetSpecs returns the children of the manifest that is being applied in turns, if any.
func (sv *supervisor) targetSpecs() []sup.ChildSpec {
	if !sv.inRollingUpdate() {
		return nil
	}
	return sv.record.Op.Next.Children
}

// stepTarget returns the spec that is to run in the place of a child, or nil if it is removed.
func (sv *supervisor) stepTarget(c *Child) *sup.ChildSpec {
	switch {
	case sv.record.restarting():
		return c.ownSpec()
	case c.Step.Subtree != nil:
		return c.Step.Subtree
	case sv.record.hasTemplate():
		return sv.successor(c)
	}
	return sv.nextSpec(cmp.Or(c.Step.Heir, c.Key.Child))
}

// successor returns the spec of a child's replacement, or nil. It reads the heir from the Swap of a child
// whose replacement has begun, whereas stepTarget reads it from the Step.
func (sv *supervisor) successor(c *Child) *sup.ChildSpec {
	if sv.record.hasTemplate() {
		return sv.fromNextTemplate(c)
	}
	return sv.nextSpec(cmp.Or(c.Swap.Heir, c.Key.Child))
}

// fromNextTemplate returns the spec that the template being applied gives c.
func (sv *supervisor) fromNextTemplate(c *Child) *sup.ChildSpec {
	return new(sv.record.Op.Next.ChildTemplate.Make(c.Key.Child, sv.ownArgs(c)))
}

// nextSpec returns a child's spec in the manifest being applied, or nil.
func (sv *supervisor) nextSpec(id sup.ChildID) *sup.ChildSpec {
	sv.indexNextSpecs()
	if i, ok := sv.nextPositions[id]; ok {
		return &sv.record.Op.Next.Children[i]
	}
	return nil
}

// indexNextSpecs indexes the children of the manifest being applied, unless that has been done.
func (sv *supervisor) indexNextSpecs() {
	next := sv.record.Op.Next
	if sv.indexedNext == next {
		return
	}
	sv.indexedNext = next
	sv.nextPositions = make(map[sup.ChildID]int, len(next.Children))
	for i := range next.Children {
		sv.nextPositions[next.Children[i].ID] = i
	}
	sv.nextLastReplicas = lastReplicas(next)
}

// lastReplicas returns the highest number of a replica for each set of an expanded manifest.
func lastReplicas(m *sup.Spec) map[sup.ChildID]int {
	last := map[sup.ChildID]int{}
	for i := range m.Children {
		if c := &m.Children[i]; c.ReplicaOf != "" && !c.PerNode {
			last[c.ReplicaOf] = max(last[c.ReplicaOf], replicaNumber(c))
		}
	}
	return last
}

// lastNextReplica returns the highest number that the manifest being applied has in a set, or 0. Readers may call it.
func (sv *supervisor) lastNextReplica(set sup.ChildID) int {
	if next := sv.record.Op.Next; sv.indexedNext != next {
		return lastReplicas(next)[set]
	}
	return sv.nextLastReplicas[set]
}

// nextDeclares reports whether the manifest being applied has a child. Unlike nextSpec, it never builds the
// index, so readers may call it.
func (sv *supervisor) nextDeclares(id sup.ChildID) bool {
	if next := sv.record.Op.Next; sv.indexedNext != next {
		return slices.ContainsFunc(next.Children, func(c sup.ChildSpec) bool { return c.ID == id })
	}
	_, ok := sv.nextPositions[id]
	return ok
}

// scalesDown reports whether an apply removes a replica rather than updating or renaming its set.
func (sv *supervisor) scalesDown(c *Child) bool {
	hasUnfinishedStep := c.inStep(stepQueued) || c.inStep(stepActive)
	if !hasUnfinishedStep || !sv.rollsOutManifest() || sv.nextDeclares(c.Key.Child) {
		return false
	}
	renamed := c.Step.Heir != "" && !sv.nextDeclares(replicaID(c.Spec.ReplicaOf, 1))
	return !renamed
}

func replicaID(set sup.ChildID, n int) sup.ChildID { return set + "." + sup.ChildID(strconv.Itoa(n)) }

// replicaNumber returns 2 for the replica web.2, and 0 for an ID without a number.
func replicaNumber(c *sup.ChildSpec) int {
	_, n := splitReplicaID(c.ID)
	return n
}
