package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Judge refuses a token that does not have the role that something needs; empty = none was sent.
type Judge func(token string, needs sup.Role) *sup.Problem

// methodPermit asks the leader whether a client may ask for something that the node which it asked does by itself.
const methodPermit = "permit"

// Guard has this node judge the clients of other nodes as its own: what they forward says for whom (docs/security.md).
func (n *Node) Guard(judge Judge) {
	n.authorizer.Store(&judge)
	n.port.SetGuarded()
}

// authorize refuses what a call asks for, when whoever makes it may not have that from this node. An agent's certificate proves its
// name, not that its host is to be trusted with the cluster.
func (n *Node) authorize(ctx context.Context, from sup.NodeName, needs sup.Role) error {
	judge := n.authorizer.Load()
	if judge == nil {
		return nil
	}
	caller := rpc.CallerOf(ctx)
	switch {
	case caller.Client != nil:
		if caller.Client.Role.Includes(needs) {
			needs = caller.Client.Role
		}
		if p := (*judge)(caller.Client.Token, needs); p != nil {
			return p
		}
	case !caller.Says && n.version() < 2:
		// A node of the first release, in a cluster that may still go back to it.
	case !caller.Says:
		return &sup.Problem{Code: sup.CodeForbidden, Node: from,
			Detail: fmt.Sprintf("node %s runs an older supnode, which does not say for whom it asks: install this version there", from)}
	case !n.isServer(from) && !n.cfg.RPC.Agents.Includes(needs):
		return &sup.Problem{Code: sup.CodeForbidden, Node: from,
			Detail: fmt.Sprintf("this needs the role %s; what agents ask for by themselves, as %s does, has the role %s (rpc.agents)", needs, from, n.cfg.RPC.Agents)}
	}
	return nil
}

// Discreet takes out of an answer what is for operators alone.
func (a *Answer) Discreet() {
	for i := range a.Children {
		a.Children[i].LastExit = a.Children[i].LastExit.Discreet()
	}
	if a.Child != nil {
		a.Child.LastExit = a.Child.LastExit.Discreet()
	}
}

// version is that of the replicated state.
func (n *Node) version() int {
	s := n.server()
	if s == nil {
		return 1 // a plain agent does not know: logs alone are asked of it
	}
	return s.replica.Version()
}

// Permit refuses a client of this node that the cluster's leader would refuse. A node that has tokens judges by itself; one that
// has none, in a cluster whose leader has them, must not be a way around those.
func (n *Node) Permit(ctx context.Context) error {
	if n.authorizer.Load() != nil || !n.router.LeaderGuarded() {
		return nil
	}
	_, err := permitRPC.call(ctx, n, struct{}{})
	return err
}

// authorizePermit judges the client for whom another node asks.
func (n *Node) authorizePermit(ctx context.Context, from sup.NodeName, _ struct{}) error {
	client := rpc.CallerOf(ctx).Client
	switch {
	case client == nil:
		return errors.New("it is not said for whom")
	case !n.isLeader():
		return n.router.NotLeader()
	}
	return n.authorize(ctx, from, client.Role)
}

// handlePermit answers at the leader, which has judged whoever asks: see mayPermit.
func (s *server) handlePermit(context.Context, struct{}) (none struct{}, err error) { return none, nil }
