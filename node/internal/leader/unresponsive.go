package leader

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// maxUnresponsive bounds the nodes that one entry lists as unresponsive.
const maxUnresponsive = 256

// UnresponsiveIgnored is the mutant for which replicas on unresponsive nodes count as serving (S52).
const UnresponsiveIgnored Mutant = "unresponsive_ignored"

// unresponsive tracks the live nodes that may be lost although their leases have not expired (S52).
// A node is unresponsive if it has missed its heartbeats, or has sent none since the latest planned
// change began.
type unresponsive struct {
	since  Instant        // when the latest planned change was requested
	nodes  []sup.NodeName // sorted; some may have responded since the last scan
	scanAt Instant        // when to look for further nodes

	awaited  bool // the last applied entry held back a stop
	answered bool // one of the nodes responded after the last entry was built
}

// noteRequest calls awaitHeartbeats for a request that may stop replicas at once. Requests to a
// supervisor that is rolling out only cancel or queue, and must not keep delaying that rollout.
func (m *Machine) noteRequest(c *fsm.Command) {
	switch {
	case c.Drain != nil && !c.Drain.Undo, c.Rebalance != nil:
		m.awaitHeartbeats()
	case c.ApplyManifest != nil, c.Rollback != nil, c.RollingRestart != nil:
		rec := m.st.Supervisor(c.Concerns().Supervisor)
		if rec != nil && rec.Status == sup.StatusRunning && !isRollingOut(rec) {
			m.awaitHeartbeats()
		}
	}
}

func isRollingOut(s *fsm.Supervisor) bool {
	return s.Rollout != nil && s.Rollout.Status == sup.RolloutRunning
}

// awaitHeartbeats makes every other node unresponsive until its next heartbeat.
func (m *Machine) awaitHeartbeats() { m.unresponsive.since, m.unresponsive.scanAt = m.now, m.now }

// noteHeartbeat resumes the stops that may be waiting for a node.
func (m *Machine) noteHeartbeat(n sup.NodeName) {
	if _, unresponsive := slices.BinarySearch(m.unresponsive.nodes, n); unresponsive {
		m.unresponsive.answered = true
		m.rescanBlockedMoves()
	}
}

// unresponsiveNodes returns the nodes that are unresponsive now, or nil.
func (m *Machine) unresponsiveNodes() *fsm.Unresponsive {
	if !feature.LastReplica.In(m.st.Version()) || m.mutant(UnresponsiveIgnored) {
		return nil
	}
	s, l := &m.unresponsive, m.st.Lease()
	if m.now >= s.scanAt {
		s.nodes, s.scanAt = s.nodes[:0], m.now+l.H/2
		for n := range m.st.Nodes() {
			if n.Live() && n.Name != m.cfg.Name {
				s.nodes = append(s.nodes, n.Name)
			}
		}
	}
	since := max(s.since, m.now-max(2*l.H, l.TTL/3), 1)
	s.nodes = slices.DeleteFunc(s.nodes, func(n sup.NodeName) bool {
		v := m.members[n]
		return v != nil && (v.lastContact >= since || m.renewals.collectGrants(v.session, false).lastContact >= since)
	})
	switch {
	case len(s.nodes) == 0:
		return nil
	case len(s.nodes) > maxUnresponsive:
		return &fsm.Unresponsive{All: true}
	}
	return &fsm.Unresponsive{Nodes: slices.Clone(s.nodes)}
}
