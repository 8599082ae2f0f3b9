package leader

import (
	"time"

	"github.com/supnode/supnode/fsm"
)

// staggerPer100Nodes spreads reconnections to about 2,000 a second.
const staggerPer100Nodes = int64(50 * time.Millisecond)

// stagger returns the period over which agents spread their search for a leader. If thousands dial
// at once, their handshakes delay the election and the grants that they are waiting for. It is zero
// for servers and in clusters of fewer than 100 nodes, and it affects only liveness.
func (m *Machine) stagger(n *fsm.Node) int64 {
	if n == nil || n.Voter {
		return 0
	}
	return min(max(int64(len(m.members)/100)*staggerPer100Nodes, m.cfg.MinStagger), m.st.Lease().TTL/6)
}
