package leader

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// placer finds nodes for pending slots. It is level-triggered: todo and overflow are only
// optimizations, and a full rescan gives the same result.
type placer struct {
	// placing has each slot from when its placement is proposed until that entry is applied. Such a
	// slot is not placed again. planned, cursors and room hold the effects of these placements,
	// which the state does not show yet.
	placing map[sup.Key]*fsm.Child
	planned map[sup.NodeName]int      // the number of proposed placements on each node
	cursors map[sup.Name]sup.NodeName // where round_robin will be once they are applied

	overflow       []target           // predicted slots that did not fit into the entry of their command
	todo           []sup.Key          // slots that began to want a node; at most MaxPlacements
	proposedReason map[sup.Key]string // the last proposed reason why each slot is unplaceable
	rescan         bool               // examine every slot that needs a node
	rescanAt       Instant            // when to set rescan, or never
	selectorCalls  selectorCalls

	room         fsm.Planned       // the room that the slots in placing and claims will take
	claims       map[sup.Key]claim // the memory that is set aside for moving children
	awaitsCommit bool              // a child waits for in-flight placements to commit
	full         map[sup.Name]bool // a child found no room among these supervisors' children; see fsm.Child.NeedsRoom
}

func newPlacer() placer {
	return placer{
		placing: map[sup.Key]*fsm.Child{}, planned: map[sup.NodeName]int{}, cursors: map[sup.Name]sup.NodeName{},
		proposedReason: map[sup.Key]string{}, rescanAt: never, selectorCalls: newSelectorCalls(), full: map[sup.Name]bool{},
		claims: map[sup.Key]claim{},
	}
}

// target is a slot to find a node for.
type target struct {
	child     *fsm.Child // the current or predicted slot
	sel       sup.Selector
	home      sup.NodeName // the node through which the supervisor was started
	spread    string       // the tag over whose values the supervisor spreads its children
	predicted bool         // the slot will want a node only once a proposed command is applied
}

func (m *Machine) targetOf(c *fsm.Child) target {
	return target{child: c, sel: m.st.Selector(c), home: m.st.Home(c.Key.Supervisor), spread: m.st.Spread(c.Key.Supervisor)}
}

// predictTargets returns the slots that will need a node after a command, using Apply's rules. A wrong
// prediction is ignored and the slot is placed later. most is the entry's Most; if it is 0,
// commands that start more children than the in-flight entries could place are not predicted.
func (m *Machine) predictTargets(c *fsm.Command, most int) []target {
	if most == 0 && m.maxStarts(c) > MaxInFlight*MaxPlacements {
		return nil
	}
	prospects := m.st.Prospects(*c, most)
	ts := make([]target, len(prospects))
	for i, p := range prospects {
		if p.Child.Spec.Selector == nil && p.Selector.Pinned() {
			own := *p.Child.Spec // the supervisor may not be in the state yet, so the child carries the pin
			own.Selector = &p.Selector
			p.Child.Spec = &own
		}
		for n := p.Nth; n > 0 && m.placer.placing[p.Child.Key] != nil; n++ { // skip the IDs of children that are being created
			p.Child.Key.Child = sup.NthChild(n + 1)
		}
		ts[i] = target{child: p.Child, sel: p.Selector, home: p.Home, spread: p.Spread, predicted: true}
	}
	return slices.DeleteFunc(ts, func(t target) bool { return !m.placesEarly(c, t) })
}

// maxStarts returns an upper bound on the children that a bulk command starts.
func (m *Machine) maxStarts(c *fsm.Command) int {
	switch {
	case c.StartSupervisor != nil:
		return len(c.StartSupervisor.Spec.Children)
	case c.ApplyManifest != nil:
		return len(c.ApplyManifest.Spec.Children)
	case c.NodeDown != nil:
		return m.st.CountOn(c.NodeDown.Node)
	case c.Left != nil:
		return m.st.CountOn(c.Left.Node)
	case c.Register != nil:
		return m.st.CountOn(c.Register.Node)
	}
	return 0
}

// planPlacements adds placements to an entry, for slots that its commands will free and slots that
// already need a node, and records why the others cannot be placed (S19).
func (m *Machine) planPlacements(p *proposal, e *fsm.Entry, size int) {
	pl := &m.placer
	if m.st.Held() { // nothing is placed before Released, which triggers a rescan
		pl.overflow, pl.todo, pl.rescan = nil, nil, true
		return
	}
	w := &entryPlan{m: m, proposal: p, entry: e, size: size, classes: map[class]*choice{}}
	for i := range e.Commands {
		if e.Commands[i].NodeDown != nil && e.Most > 0 && w.full() {
			continue // earlier commands use up the entry, so a CarryOn will free these slots
		}
		targets := m.predictTargets(&e.Commands[i], e.Most)
		e.Placements = slices.Grow(e.Placements, len(targets))
		for _, t := range targets {
			if w.full() {
				pl.overflow = append(pl.overflow, t)
			} else {
				w.place(t)
			}
		}
	}
	for len(pl.overflow) > 0 && !w.full() {
		t := pl.overflow[0]
		pl.overflow = pl.overflow[1:]
		if current := m.st.Child(t.child.Key); current != nil && current.Wants {
			t = m.targetOf(current)
		}
		w.place(t)
	}
	for len(pl.todo) > 0 && !w.full() {
		k := pl.todo[0]
		pl.todo = pl.todo[1:]
		if c := m.st.Child(k); c != nil {
			w.placeIfDue(c)
		}
	}
	if !pl.rescan || w.full() {
		return
	}
	pl.rescan = false
	for c := range m.st.Wanting() {
		if w.full() {
			pl.rescan = true
			return
		}
		w.placeIfDue(c)
	}
}

// queuePlacement queues a changed slot for placement if it wants a node.
func (m *Machine) queuePlacement(k sup.Key) {
	pl := &m.placer
	c := m.st.Child(k)
	wantsNode := c != nil && c.Wants
	if !wantsNode || c.PendingReason == "" {
		delete(pl.proposedReason, k)
	}
	if !wantsNode {
		delete(pl.selectorCalls.chosen, k)
	}
	if (pl.full[k.Supervisor] || pl.full[""]) && !wantsNode { // there may be room now
		delete(pl.full, k.Supervisor)
		delete(pl.full, "")
		pl.rescan = true
	}
	if !wantsNode || pl.placing[k] != nil || pl.rescan {
		return
	}
	if len(pl.todo) >= MaxPlacements {
		pl.todo, pl.rescan = nil, true
		return
	}
	pl.todo = append(pl.todo, k)
}

// placementsApplied clears the bookkeeping for the placements of an applied entry. Placements that
// Apply ignored are retried within one renewal interval.
func (m *Machine) placementsApplied(p *proposal) {
	pl := &m.placer
	retry := false
	for _, pm := range p.placed {
		pl.room.Add(pl.placing[pm.Key], pm.Node, -1)
		delete(pl.placing, pm.Key)
		if pl.planned[pm.Node]--; pl.planned[pm.Node] <= 0 {
			delete(pl.planned, pm.Node)
		}
		if c := m.st.Child(pm.Key); c != nil && c.Wants {
			retry = true
		}
	}
	if pl.awaitsCommit {
		pl.awaitsCommit, pl.rescan = false, true
	}
	if len(pl.placing) == 0 {
		clear(pl.cursors)
	}
	for _, k := range p.unplaced {
		if c := m.st.Child(k); c == nil || !c.Wants || c.PendingReason == "" {
			delete(pl.proposedReason, k)
			retry = retry || c != nil && c.Wants
		}
	}
	if retry {
		pl.rescanAt = min(pl.rescanAt, m.now+m.st.Lease().H)
	}
}
