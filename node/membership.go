package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/node/internal/membership"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// AddServer makes a node a server: a running agent, or one that waits with an empty data_dir. It returns when that server votes, or
// when it has waited for that as long as for a leader; then Role is joining, Why says what for, and the join goes on by itself.
// Errors are *supervisor.Problem, or ctx's.
func (n *Node) AddServer(ctx context.Context, name sup.NodeName) (sup.ServerInfo, error) {
	return n.joinServer(ctx, name, membership.Change{Add: name})
}

// ReplaceServer puts the new, empty disk of a server in the place of its former one. It returns as AddServer does.
func (n *Node) ReplaceServer(ctx context.Context, name sup.NodeName) (sup.ServerInfo, error) {
	return n.joinServer(ctx, name, membership.Change{Replace: name})
}

// RemoveServer makes a server an agent. It is refused when those that stay could not go on; a leader gives way first.
func (n *Node) RemoveServer(ctx context.Context, name sup.NodeName) error {
	return n.changeMembership(ctx, membership.Change{Remove: name})
}

// changeMembership asks the leader for a change, and the next one again: it is the same change.
func (n *Node) changeMembership(ctx context.Context, c membership.Change) error {
	begun := false
	err := n.router.AtLeader(ctx, func(ctx context.Context, at routing.Target) error {
		_, err := membershipRPC.callAt(ctx, n, at, c)
		if begun && c.AlreadyApplied(err) {
			return nil
		}
		begun = begun || errors.Is(err, rpc.ErrOutcomeUnknown)
		return err
	})
	if p := (*sup.Problem)(nil); begun && errors.As(err, &p) && p.Code == sup.CodeNoLeader {
		said := *p
		said.Detail += "; a leader had begun with the change, and the next one may go on: look with `supnode servers list`"
		return &said
	}
	return err
}

// joinServer asks for a join and waits for it.
func (n *Node) joinServer(ctx context.Context, name sup.NodeName, c membership.Change) (is sup.ServerInfo, err error) {
	enough := time.Now().Add(request.LeaderTimeout(ctx))
	if err := n.changeMembership(ctx, c); err != nil {
		return is, err
	}
	for {
		a, err := n.Read(ctx, Query{Kind: QueryServers})
		if err != nil {
			return is, err
		}
		of := slices.DeleteFunc(a.Servers, func(s sup.ServerInfo) bool { return s.Name != name })
		if len(of) > 0 {
			is = of[len(of)-1]
		}
		if len(of) == 1 && is.Role != "joining" && is.Up || time.Now().After(enough) {
			return is, nil
		}
		if err := n.life.Sleep(ctx, membership.ReconcileInterval); err != nil {
			return is, err
		}
	}
}

func (s *server) handleMembership(ctx context.Context, c membership.Change) (struct{}, error) {
	return struct{}{}, s.members.Apply(ctx, c)
}

// handleJoin serves membership.MethodJoin. A node that is still starting learns of its membership
// from its bootstrap polls instead.
func (n *Node) handleJoin(_ context.Context, from sup.NodeName, req membership.JoinRequest) (any, error) {
	r := membership.JoinReply{ID: n.peers.ID(), Reads: format.Version}
	switch {
	case req.ID == "":
		return r, nil
	case !n.isServer(from):
		return nil, fmt.Errorf("node %s is not among the servers, as node %s knows them", from, n.cfg.Name)
	case req.ID != n.peers.ID():
		return nil, fmt.Errorf("this is server %s, not %s", n.peers.ID(), req.ID)
	case n.agent == nil:
		return r, nil
	}
	if err := n.becomeServer(); err != nil {
		return nil, err
	}
	if s := n.server(); s != nil && rpc.NodeOf(req.Leader) == from {
		s.members.Confirm(req.Leader)
	}
	return r, nil
}

// handleAnnounce serves membership.MethodAnnounce.
func (n *Node) handleAnnounce(_ context.Context, from sup.NodeName, msg membership.Announcement) (any, error) {
	if !n.isServer(from) {
		return nil, fmt.Errorf("node %s is not among the servers, as node %s knows them", from, n.cfg.Name)
	}
	msg.Record(n.peers)
	return struct{}{}, nil
}
