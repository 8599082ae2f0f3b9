package leader

import (
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// coldStart keeps the first node that registers after a full outage from getting every child (S59).
type coldStart struct {
	newestSession uint64 // sequence number of the newest session at the start of the term
	survivor      bool   // a session from before the term has reconnected, so the outage was not full
	rebooted      bool   // a node has had to wait for the end of a session from before the term (P5)
	done          bool   // all expected nodes have connected
	lastEntry     int64  // wall time of the last entry before the term, and so before the outage
}

// minRetired is the least time by which a node must have gone before the others to be taken for retired. Hosts
// that are shut down one after another are expected to return together.
const minRetired = int64(time.Minute)

// isRetired reports whether a node had gone long before the outage, so that a cold start does not expect it.
func (m *Machine) isRetired(n *fsm.Node) bool { return !n.Shutdown && m.precedesOutage(lostAt(n)) }

// precedesOutage reports whether a loss, as given by lostAt, was long before the outage.
func (m *Machine) precedesOutage(lost int64) bool {
	return lost != 0 && m.cold.lastEntry-lost > max(minRetired, lostTogether*m.st.Lease().TTL)
}

func newColdStart(cfg Config, st *fsm.State) coldStart {
	c := coldStart{survivor: cfg.Servers == nil, lastEntry: st.Wall().UnixNano()}
	for n := range st.Nodes() {
		c.newestSession = max(c.newestSession, n.Session.Seq)
	}
	return c
}

// awaitsNodes reports whether unpinned placement must wait for more nodes to register.
func (m *Machine) awaitsNodes() bool {
	c, deadline := &m.cold, m.start+m.st.Lease().TTL
	if c.rebooted {
		deadline = m.recoveredBy()
	}
	if c.survivor || c.done || m.now >= deadline {
		return false
	}
	absent := func(n sup.NodeName) bool { return m.members[n] == nil || !m.members[n].connected() }
	missing := slices.ContainsFunc(m.cfg.Servers, absent)
	for n := range m.st.Nodes() {
		missing = missing || m.isAbsent(n) && !m.isRetired(n)
	}
	if c.done = !missing; missing {
		m.placer.rescanAt = min(m.placer.rescanAt, deadline)
	}
	return missing
}

// nodesToAvoid returns the nodes that a child should not be placed on. After an outage, a child need
// not avoid its previous node if every other eligible node was lost too.
func (m *Machine) nodesToAvoid(c *fsm.Child, eligible []sup.Candidate) []sup.NodeName {
	lost := c.LastExit != nil && c.LastExit.Reason == sup.ExitNodeDown && c.Suspect == nil
	if lost && (m.recovering() || m.allReturned(eligible)) {
		return nil
	}
	return c.Avoid
}

// recovering reports whether the children lost in a full outage may still be unplaced.
func (m *Machine) recovering() bool { return !m.cold.survivor && m.now <= m.recoveredBy() }

// recoveredBy returns when the nodes that rebooted in a full outage have registered. Their previous
// sessions time out together, and each node retries within half a renewal interval.
func (m *Machine) recoveredBy() Instant { return m.earliestTimeout + m.st.Lease().H }
