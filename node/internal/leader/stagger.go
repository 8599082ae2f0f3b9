package leader

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/clustersize"
)

// stagger returns the period over which agents spread their search for a leader. If thousands dial
// at once, their handshakes delay the election and the grants that they are waiting for. It is zero
// for servers and in clusters that are not large, and it affects only liveness.
func (m *Machine) stagger(n *fsm.Node) int64 {
	if n == nil || n.Voter {
		return 0
	}
	return clustersize.Stagger(m.liveSessions, m.cfg.MinStagger, m.st.Lease())
}
