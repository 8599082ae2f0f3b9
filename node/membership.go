package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// AddServer promotes a running agent, or a node waiting with an empty data directory, to a server.
// It returns when the server is a voter or after the leader timeout. In the latter case Role is
// "joining", Why gives the reason, and the join continues in the background. Errors are
// *supervisor.Problem or the context's error.
func (n *Node) AddServer(ctx context.Context, name sup.NodeName) (sup.ServerInfo, error) {
	return n.joinServer(ctx, name, membership.Change{Add: name})
}

// ReplaceServer readmits a server that lost its data and was restarted with an empty data
// directory. It returns like AddServer.
func (n *Node) ReplaceServer(ctx context.Context, name sup.NodeName) (sup.ServerInfo, error) {
	return n.joinServer(ctx, name, membership.Change{Replace: name})
}

// RemoveServer demotes a server to an agent. It fails if the remaining servers would have no
// quorum. A leader transfers its leadership first.
func (n *Node) RemoveServer(ctx context.Context, name sup.NodeName) error {
	return n.changeMembership(ctx, membership.Change{Remove: name})
}

// changeMembership submits c, retrying across leader changes.
func (n *Node) changeMembership(ctx context.Context, c membership.Change) error {
	begun := false
	err := n.router.AtLeader(ctx, func(ctx context.Context, at routing.Target) error {
		_, err := n.atLeader.membership.CallAt(ctx, at, c)
		if begun && c.AlreadyApplied(err) {
			return nil
		}
		begun = begun || errors.Is(err, rpc.ErrOutcomeUnknown)
		return err
	})
	if p := (*sup.Problem)(nil); begun && errors.As(err, &p) && p.Code == sup.CodeNoLeader {
		annotated := *p
		annotated.Detail += "; a leader received the change and it may still complete: check `supnode servers list`"
		return &annotated
	}
	return err
}

// joinServer submits a join and waits for it to complete.
func (n *Node) joinServer(ctx context.Context, name sup.NodeName, c membership.Change) (info sup.ServerInfo, err error) {
	deadline := time.Now().Add(request.LeaderTimeout(ctx))
	if err := n.changeMembership(ctx, c); err != nil {
		return info, err
	}
	for {
		a, err := n.Read(ctx, Query{Kind: QueryServers})
		if err != nil {
			return info, err
		}
		entries := slices.DeleteFunc(a.Servers, func(s sup.ServerInfo) bool { return s.Name != name })
		if len(entries) > 0 {
			info = entries[len(entries)-1]
		}
		if len(entries) == 1 && info.Role != "joining" && info.Up || time.Now().After(deadline) {
			return info, nil
		}
		if err := n.life.Sleep(ctx, membership.ReconcileInterval); err != nil {
			return info, err
		}
	}
}

func (s *server) handleMembership(ctx context.Context, c membership.Change) (struct{}, error) {
	return struct{}{}, s.members.Apply(ctx, c)
}

// authorizeJoin lets any member ask for this node's Raft ID, but only a server enlist it.
func (n *Node) authorizeJoin(_ context.Context, from sup.NodeName, req membership.JoinRequest) error {
	if req.ID == "" {
		return nil
	}
	return n.host.RequireServer(from)
}

// handleJoin serves membership.MethodJoin. A node that is still starting learns of its membership
// from its bootstrap polls instead.
func (n *Node) handleJoin(_ context.Context, from sup.NodeName, req membership.JoinRequest) (any, error) {
	r := membership.JoinReply{ID: n.peers.ID(), Reads: format.Version}
	switch {
	case req.ID == "":
		return r, nil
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
func (n *Node) handleAnnounce(_ context.Context, _ sup.NodeName, msg membership.Announcement) (any, error) {
	msg.Record(n.peers)
	return struct{}{}, nil
}
