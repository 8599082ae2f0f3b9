package leader

import (
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/throttle"
	"github.com/supnode/supnode/node/internal/timeleft"
)

// The mutants of the pacing of bulk starts (F3).
const (
	StartsNotPaced    Mutant = "starts_not_paced"     // a node whose renewals are late gets all its starts
	LateNodeIsStarved Mutant = "late_node_is_starved" // such a node gets none of its starts
)

// startPacer holds back a node's share of a bulk start while its renewals are late (F3). An
// overloaded leader makes the renewals of every node late, so no rule is needed for the cluster as
// a whole. Renewals release the starts, and a node that sends none loses its children anyway.
type startPacer struct {
	lateAt     Instant  // when the node becomes late unless it renews again; 0 = unknown
	pacedUntil Instant  // end of the pacing that follows a late renewal during a bulk operation
	held       []*order // spawns that are held back, oldest first
	batch      int      // size of the last release by a timely renewal; 0 after a late renewal
	lateBatch  int      // size of the last release by a late renewal
	releasedAt Instant  // time of the last release, or of the first held order
}

// pacedLeases is how long a node stays paced, in TTLs. Otherwise each recovery would invite the
// next burst.
const pacedLeases = 5

// bulkOrders returns how many outstanding orders make a bulk operation.
func (m *Machine) bulkOrders() int { return max(m.entryBudget()/16, 1) }

func (m *Machine) inBulk() bool { return len(m.orders.byKey) > m.bulkOrders() }

// batchStep returns by how much a node's batches grow. Doubling would outrun the renewals that show
// its effect. The nodes share the step, because the servers must bear the sum of their batches. It
// has a minimum, because the frames of many small batches would cost more than their starts.
func (m *Machine) batchStep() int {
	const maxShares = 32
	return max(m.entryBudget()/8/min(max(m.liveSessions, 1), maxShares), 1)
}

// restUntil returns when background work that has just taken the given time may continue. It applies the
// rule of package throttle to the leader's own node.
func (m *Machine) restUntil(work time.Duration) Instant {
	own := m.members[m.cfg.Name]
	isNew := m.now < m.start+m.st.Lease().TTL
	if isNew || own != nil && own.pacer.isLate(m.now) {
		return m.now + int64(throttle.RestAfter(work).Truncate(time.Millisecond)) // less is not worth a timer
	}
	return m.now
}

func (p *startPacer) isLate(now Instant) bool { return p.lateAt != 0 && now >= p.lateAt }

// holdStart holds back a spawn order if the node is being paced, and reports whether it did.
// releaseStarts queues the order again.
func (m *Machine) holdStart(v *member, o *order, c *fsm.Child) bool {
	p := &v.pacer
	paced := p.isLate(m.now) || m.now < p.pacedUntil
	waits := len(p.held) > 0 || paced && m.inBulk()
	if !waits || o.admitted || m.endsDowntime(c) {
		o.admitted = true
		return false
	}
	if len(p.held) == 0 {
		p.lateBatch, p.releasedAt = 1, m.now
	}
	p.held = append(p.held, o)
	return true
}

// endsDowntime reports whether the start of c ends a downtime: its own, a predecessor's or its
// subtree's.
func (m *Machine) endsDowntime(c *fsm.Child) bool {
	if c.Started() || c.Lost > 0 || c.Swap != nil {
		return true
	}
	k, nested := c.Key.Supervisor.Parent()
	parent := m.st.Child(k)
	return nested && parent != nil && parent.Phase == fsm.Placed && m.endsDowntime(parent)
}

// paceStarts determines from a renewal whether its node is late, and releases a batch of the node's
// starts if one is due.
func (m *Machine) paceStarts(v *member, r *lease.Renew) {
	if m.mutant(StartsNotPaced) {
		return
	}
	p, l := &v.pacer, m.st.Lease()
	spare := timeleft.Spare(l, r.Left)
	switch {
	case r.Left == 0: // a new session
	case spare >= 0:
		p.lateAt = m.now + l.H + spare
		if len(p.held) > p.batch {
			p.batch += m.batchStep()
		}
		m.releaseStarts(v, p.batch)
	default:
		p.lateAt, p.batch = m.now, 0
		if m.inBulk() {
			p.pacedUntil = m.now + pacedLeases*l.TTL
		}
		if m.now >= p.releasedAt+l.TTL && !m.mutant(LateNodeIsStarved) {
			p.lateBatch = min(2*p.lateBatch, m.bulkOrders())
			m.releaseStarts(v, p.lateBatch)
		}
	}
}

// releaseStarts queues up to n held orders. Those that have become obsolete do not count.
func (m *Machine) releaseStarts(v *member, n int) {
	p := &v.pacer
	if len(p.held) == 0 {
		return
	}
	p.releasedAt = m.now
	for ; n > 0 && len(p.held) > 0; p.held = p.held[1:] {
		o := p.held[0]
		p.held[0], o.admitted = nil, true
		v.unsentOrders = append(v.unsentOrders, o)
		if m.isCurrentOrder(v, o) {
			n--
		}
	}
	m.markUnsent(v)
}
