package node

import (
	"context"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// revokedEvery is how often a plain agent asks whose certificates were taken back; a server knows at once.
const revokedEvery = 30 * time.Second

// applyRevoked tells a server's port whose certificates were taken back, when that has changed. The state's goroutine calls it.
func (s *server) applyRevoked() {
	var now []fsm.Revoked
	s.replica.FSM.View(func(state *fsm.State) { now = state.Revoked() })
	if len(now) == len(s.revoked) && (len(now) == 0 || &now[0] == &s.revoked[0]) { // the state never changes a list that it gave away
		return
	}
	s.revoked = now
	until := map[sup.NodeName]time.Time{}
	for _, r := range now {
		until[r.Node] = time.Unix(0, r.Wall)
	}
	s.node.port.SetRevoked(until)
}

// pollRevoked does the same while this node is a plain agent, until ctx ends.
func (n *Node) pollRevoked(ctx context.Context) {
	for {
		if n.server() != nil {
			// its own replica says it
		} else if a, err := n.Read(ctx, Query{Kind: QueryCluster, Stale: true}); err == nil && a.Cluster != nil {
			until := map[sup.NodeName]time.Time{}
			for _, r := range a.Cluster.Revoked {
				until[r.Node] = r.Until
			}
			n.port.SetRevoked(until)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(revokedEvery):
		}
	}
}
