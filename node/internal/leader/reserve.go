package leader

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// claim is memory set aside for a moving child from its stop until its placement. Without it, a
// drain would stop several children for the room of one.
type claim struct {
	child *fsm.Child
	node  sup.NodeName
}

// withFreeMemory returns the candidates with their free memory, if the child reserves any.
func (m *Machine) withFreeMemory(c *fsm.Child, eligible []sup.Candidate) []sup.Candidate {
	if c.Spec.Reserve == nil {
		return eligible
	}
	eligible = slices.Clone(eligible)
	for i := range eligible {
		eligible[i].FreeMemory = m.st.FreeMemory(eligible[i].Name, &m.placer.room)
	}
	return eligible
}

// claimMemory claims room for a child that is about to move, and reports whether there is any.
func (w *entryPlan) claimMemory(c *fsm.Child) bool {
	if c.Spec.Reserve == nil {
		return true
	}
	t, pl := w.m.targetOf(c), &w.m.placer
	eligible := w.m.withFreeMemory(c, w.withCapacity(t, w.choiceFor(t).eligible))
	if len(eligible) == 0 {
		return false
	}
	best := slices.MaxFunc(eligible, func(a, b sup.Candidate) int { return cmp.Compare(a.FreeMemory, b.FreeMemory) })
	if to, ok := findCandidate(eligible, c.Toward); ok {
		best = eligible[to]
	}
	pl.claims[c.Key] = claim{c, best.Name}
	pl.room.Add(c, best.Name, 1)
	return true
}

// releaseClaim returns the memory that was claimed for a child, if any.
func (pl *placer) releaseClaim(k sup.Key) {
	if held, ok := pl.claims[k]; ok {
		pl.room.Add(held.child, held.node, -1)
		delete(pl.claims, k)
	}
}
