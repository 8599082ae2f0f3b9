package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

func (s *server) handleMembership(ctx context.Context, c membership.Change) (struct{}, error) {
	return struct{}{}, s.members.Apply(ctx, c)
}

// handleTransfer hands this node's leadership over and waits until another leader is known.
func (s *server) handleTransfer(ctx context.Context, req transferRequest) (sup.NodeName, error) {
	switch {
	case req.To == s.node.cfg.Name:
		return req.To, nil
	case len(s.election.OtherVoters()) == 0:
		return "", &sup.Problem{
			Code: sup.CodeNodeUnreachable, Detail: fmt.Sprintf("cannot transfer leadership: %s is the only server",
				s.node.cfg.Name),
		}
	}
	ctx, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx))
	defer cancel()
	var resigned *election.Leadership
	for range poll.Every(ctx, routing.RetryInterval) {
		if lead := s.election.Leadership(); lead != nil && lead != resigned { // this server may also win the election
			if err := s.election.TransferPlanned(ctx, req.To); err != nil {
				outcome := "remains the leader"
				if !s.replica.Leads() { // another transfer or an election has interfered
					outcome = "is no longer the leader"
				}
				return "", &sup.Problem{Code: sup.CodeNodeUnreachable, Node: req.To,
					Detail: fmt.Sprintf("leadership transfer failed; %s %s: %s", s.node.cfg.Name, outcome, err)}
			}
			resigned = lead
		}
		if resigned == nil {
			return "", s.node.router.NotLeader()
		}
		if leader := s.node.router.LeaderName(); leader != "" && leader != s.node.cfg.Name {
			return leader, nil
		}
	}
	return "", fmt.Errorf("%w: no server has taken over: %w", rpc.ErrOutcomeUnknown, ctx.Err())
}

// Members implements view.Replica.
func (s *server) Members() []fsm.Server { return replica.ServerList(s.replica.Configuration()) }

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

// hasLeft reports whether the node has no lease and will ask for none.
func (n *Node) hasLeft() bool {
	status := n.agent.Status()
	return status.Over || status.Leaving && !status.Live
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

// checkStandIns returns an error unless a majority of the voters, not counting this one, has the
// given log index.
func (s *server) checkStandIns(ctx context.Context, index uint64) error {
	others := s.election.OtherVoters()
	problems := make([]string, len(others))
	var all sync.WaitGroup
	for i, peer := range others {
		all.Go(func() {
			switch who, err := s.node.peers.Who(ctx, peer); {
			case err != nil:
				problems[i] = fmt.Sprintf("%s: %s", peer.Name, peers.Describe(err))
			case who.Raft != s.replica.IDOf(peer.Name):
				problems[i] = fmt.Sprintf("%s: it has a different data_dir", peer.Name)
			case who.Log < index:
				problems[i] = fmt.Sprintf("%s: its log is behind", peer.Name)
			}
		})
	}
	all.Wait()
	problems = slices.DeleteFunc(problems, func(p string) bool { return p == "" })
	if servers := len(others) + 1; len(others)-len(problems) <= servers/2 {
		problems = append(problems, "see `supnode servers list`")
		return fmt.Errorf("the other servers would have no quorum; %s", strings.Join(problems, "; "))
	}
	return nil
}

// leadIfAlone spares the only voter its election timeout after a restart in place.
func (s *server) leadIfAlone() {
	if len(s.election.OtherVoters()) > 0 || s.replica.Raft.State() != raft.Follower {
		return
	}
	if err := s.replica.TimeoutNow(s.ctx, s.node.peers.ID()); err != nil {
		s.node.log.Debug("cannot start an election early", "error", err)
	}
}
