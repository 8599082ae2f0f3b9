package leader

import (
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// handover tracks attempts to transfer leadership away from a drained node.
type handover struct {
	attemptedAt Instant // when the latest transfer was requested; valid only if attempted is set
	attempted   bool
}

// transferRetryDelay is how long a drained leader waits after a failed leadership transfer.
const transferRetryDelay = 15e9

// mayDrain reports whether the children of a draining node may move now. A drained leader first
// tries to transfer leadership, and its children wait up to a TTL for that transfer.
func (m *Machine) mayDrain(n *fsm.Node) bool {
	drainsLeader := n.Name == m.cfg.Name && n.Drained && n.Status == fsm.MemberDraining && !n.Leaving()
	if !drainsLeader {
		return true
	}
	h := &m.handover
	to := m.successor()
	if to != "" && (!h.attempted || m.now >= h.attemptedAt+transferRetryDelay) {
		*h = handover{attemptedAt: m.now, attempted: true}
		m.emit(HandOver{To: to, Why: "this node is drained"})
	}
	deadline := h.attemptedAt + m.st.Lease().TTL
	if to != "" && m.now < deadline {
		m.moves.scheduleScan(deadline)
		return false
	}
	m.moves.scheduleScan(m.now + m.st.Lease().H)
	return true
}

// successor returns the first other server, by name, that is up, undrained and responsive.
func (m *Machine) successor() sup.NodeName {
	for n := range m.st.Nodes() {
		if n.Name != m.cfg.Name && n.Voter && n.Status == fsm.MemberUp && m.isCandidate(m.syncMember(n)) {
			return n.Name
		}
	}
	return ""
}
