package node

import (
	"context"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// revokedEvery is how often an agent polls for revoked certificates.
const revokedEvery = 30 * time.Second

// applyRevoked passes changes in the revocation list to the port, and reports whether there were any. It
// runs on the apply goroutine.
func (s *server) applyRevoked() bool {
	var now []fsm.Revoked
	s.replica.FSM.View(func(state *fsm.State) { now = state.Revoked() })
	if len(now) == len(s.revoked) && (len(now) == 0 || &now[0] == &s.revoked[0]) { // the list is copy-on-write
		return false
	}
	s.revoked = now
	until := map[sup.NodeName]time.Time{}
	for _, r := range now {
		until[r.Node] = time.Unix(0, r.Wall)
	}
	s.node.setRevoked(until)
	return true
}

func (n *Node) setRevoked(until map[sup.NodeName]time.Time) {
	n.proxy.SetRevoked(until)
	n.port.SetRevoked(until)
}

// pollRevoked keeps an agent's revocation list up to date until ctx is done.
func (n *Node) pollRevoked(ctx context.Context) {
	for {
		if n.server() != nil {
			// Servers use applyRevoked.
		} else if a, err := n.Read(ctx, Query{Kind: QueryCluster, Stale: true}); err == nil && a.Cluster != nil {
			until := map[sup.NodeName]time.Time{}
			for _, r := range a.Cluster.Revoked {
				until[r.Node] = r.Until
			}
			n.setRevoked(until)
		}
		if !poll.Sleep(ctx, revokedEvery) {
			return
		}
	}
}
