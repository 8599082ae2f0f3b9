package leader

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
)

// The mutants of F3.
const (
	StartsNotPaced    Mutant = "starts_not_paced"     // a node whose renewals are late gets all its starts
	LateNodeIsStarved Mutant = "late_node_is_starved" // it gets none
)

// startPacer holds back a node's share of a bulk start while its renewals are late (F3). An overloaded
// leader makes the renewals of every node late, so no rule is needed for the cluster as a whole. Renewals
// release the starts, and a node that sends none loses its children anyway.
type startPacer struct {
	lateAt Instant // when the node is late unless it renews again; 0 = unknown
	held   []*order
	batch  int     // size of the last release
	since  Instant // of that release, or of the first held order
}

// bulkOrders returns how many outstanding orders make a bulk operation.
func (m *Machine) bulkOrders() int { return max(m.entryBudget()/16, 1) }

// holdStart reports whether it has taken a spawn order, which releaseStarts will return.
func (m *Machine) holdStart(v *member, o *order, c *fsm.Child) bool {
	p := &v.pacer
	overloaded := p.lateAt != 0 && m.now >= p.lateAt && len(m.orders.of) > m.bulkOrders()
	if !overloaded && len(p.held) == 0 || o.admitted || m.replaces(c) {
		o.admitted = true
		return false
	}
	if len(p.held) == 0 {
		p.batch, p.since = 0, m.now
	}
	p.held = append(p.held, o)
	return true
}

// replaces reports whether the start of c ends a downtime: its own, a predecessor's or its subtree's.
func (m *Machine) replaces(c *fsm.Child) bool {
	if c.Started() || c.Lost > 0 || c.Swap != nil {
		return true
	}
	k, nested := c.Key.Supervisor.Parent()
	parent := m.st.Child(k)
	return nested && parent != nil && parent.Phase == fsm.Placed && m.replaces(parent)
}

// paceStarts judges a node by a renewal, and releases a batch of its starts if one is due.
func (m *Machine) paceStarts(v *member, r *lease.Renew) {
	if !m.usesRounds() || m.mutant(StartsNotPaced) { // entries delay even the grants of an idle cluster
		return
	}
	p, l := &v.pacer, m.st.Lease()
	spare := r.Left - l.LateBelow()
	switch {
	case r.Left == 0: // a new session
	case spare >= 0:
		p.lateAt = m.now + l.H + spare
		m.releaseStarts(v, p.batch+m.bulkOrders()) // doubling would outrun the renewals that show its effect
	default:
		p.lateAt, p.batch = m.now, min(p.batch, m.bulkOrders())
		if m.now >= p.since+l.TTL && !m.mutant(LateNodeIsStarved) {
			m.releaseStarts(v, min(max(2*p.batch, 2), m.bulkOrders()))
		}
	}
}

// releaseStarts queues up to n held orders. Those that have become obsolete do not count.
func (m *Machine) releaseStarts(v *member, n int) {
	p := &v.pacer
	if len(p.held) == 0 {
		return
	}
	p.batch, p.since = n, m.now
	for ; n > 0 && len(p.held) > 0; p.held = p.held[1:] {
		o := p.held[0]
		p.held[0], o.admitted = nil, true
		v.fresh = append(v.fresh, o)
		if m.valid(v, o) {
			n--
		}
	}
	m.unsent(v)
}
