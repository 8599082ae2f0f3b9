package node

import (
	"context"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// ShutdownCluster begins a graceful stop of all children on all nodes, and returns once that is
// committed. Each node gets the status "left" when its children have stopped. Its process keeps
// running idle, and takes children again after a restart.
func (n *Node) ShutdownCluster(ctx context.Context) error {
	_, err := n.Do(ctx, fsm.Command{ShutdownCluster: &fsm.ShutdownCluster{}}, idempotencyKey(ctx))
	return err
}

// sustainQuorum keeps a server that has left in the Raft quorum while other leaving nodes need it.
// Without their leases they would kill children in the middle of a graceful stop.
func (s *server) sustainQuorum(ctx context.Context) {
	n := s.node
	terms := n.peers.Lease()
	deadline := time.Now().Add(n.peers.Stall()) // nodes that were signalled slightly later announce it by then
	poll := time.NewTicker(10 * time.Millisecond)
	defer poll.Stop()
	for logged := false; time.Now().Before(deadline); {
		var c leaveCensus
		s.replica.FSM.View(func(state *fsm.State) { c = countLeaving(state, n.cfg.Name) })
		switch {
		case c.nodes <= 1:
			return
		case c.selfLive: // the replica lags, and may also miss that other servers have left
		case c.stayingServers > c.servers/2:
			s.election.Resign(ctx) // a leader that left at the same time may have chosen this server
			return
		case c.live == 0 && !n.isLeader():
			return
		case c.live == 0: // let the others learn of the last commit
			if soon := time.Now().Add(time.Duration(terms.H / 2)); soon.Before(deadline) {
				deadline = soon
			}
		case c.leaving > 0 && n.router.LeaderName() != "":
			deadline = time.Now().Add(time.Duration(terms.TTL))
			if !logged {
				logged = true
				n.log.Info("staying in the quorum until the other leaving nodes have stopped their children")
			}
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		case <-n.life.Closing():
			return
		}
	}
}

// leaveCensus counts the members from the point of view of a leaving server.
type leaveCensus struct {
	nodes, live, leaving    int
	servers, stayingServers int
	selfLive                bool
}

func countLeaving(state *fsm.State, self sup.NodeName) (c leaveCensus) {
	count := func(n *int, condition bool) {
		if condition {
			*n++
		}
	}
	for m := range state.Nodes() {
		c.nodes++
		count(&c.live, m.Live())
		count(&c.leaving, m.Leaving())
		count(&c.servers, m.Voter)
		count(&c.stayingServers, m.Voter && m.Live() && !m.Leaving())
		c.selfLive = c.selfLive || m.Name == self && m.Live()
	}
	return c
}
