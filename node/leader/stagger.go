package leader

import (
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/clustersize"
)

// staggerStep is added for every clustersize.Large live sessions, which spreads reconnections to about
// 2,000 a second.
const staggerStep = int64(50 * time.Millisecond)

// stagger returns the period over which agents spread their search for a leader. If thousands dial
// at once, their handshakes delay the election and the grants that they are waiting for. It is zero
// for servers and in clusters that are not large, and it affects only liveness.
func (m *Machine) stagger(n *fsm.Node) int64 {
	if n == nil || n.Voter {
		return 0
	}
	return min(max(int64(m.liveSessions/clustersize.Large)*staggerStep, m.cfg.MinStagger), m.st.Lease().TTL/6)
}
