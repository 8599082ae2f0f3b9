package leader

import (
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// parts paces work that spans several entries (F1): CarryOn and staged manifests. One part is in
// flight at a time, and the next waits until all reachable servers have applied the one before it.
// A new leader therefore has little to catch up on.
type parts struct {
	waiting        []*item // parts of manifests that clients have sent; at most MaxRequests
	inFlight       bool    // a part has been proposed but not yet applied
	last, previous uint64  // log indexes of the last two applied parts
	caughtUp       uint64  // the reachable servers have applied the log up to this index
}

// nextPart returns the part to propose now, or nil.
func (m *Machine) nextPart() *item {
	p := &m.parts
	switch {
	case p.inFlight || p.caughtUp < p.previous:
		return nil
	case len(m.queues.agents) > MaxReports/8:
		return nil // more starts would only add to the reports that agents keep repeating
	case m.st.Unfinished() && !m.mutant(LeftoversForgotten):
		return newItem(fsm.Command{CarryOn: &fsm.CarryOn{}}, 0)
	case len(p.waiting) == 0:
		return nil
	}
	it := p.waiting[0]
	p.waiting[0] = nil // a part refers to its whole manifest
	p.waiting = p.waiting[1:]
	return it
}

// partProposed records that a part was proposed, and emits a CatchUp for the part before it.
// The other servers learn from the new entry that the earlier one is committed.
func (m *Machine) partProposed() {
	p := &m.parts
	p.inFlight = true
	if p.last <= p.caughtUp {
		return
	}
	if up := m.serversUp(); len(up) > 0 {
		m.emit(CatchUp{Index: p.last, Servers: up})
	} else {
		p.caughtUp = p.last
	}
}

func (p *parts) applied(index uint64) { p.inFlight, p.previous, p.last = false, p.last, index }

// serversUp returns the other servers that responded recently.
func (m *Machine) serversUp() (up []sup.NodeName) {
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		isOtherServer := n.Voter && n.Name != m.cfg.Name
		if isOtherServer && m.respondedRecently(v) {
			up = append(up, n.Name)
		}
	}
	return up
}

// respondedRecently reports whether a node is connected, is not being declared down and has
// responded within two renewal intervals.
func (m *Machine) respondedRecently(v *member) bool {
	return v.connected() && !v.down && m.now < v.lastContact+2*m.st.Lease().H
}

// entryBudget returns the limit of children per entry.
func (m *Machine) entryBudget() int {
	if m.cfg.Most > 0 {
		return m.cfg.Most
	}
	return MaxPlacements
}
