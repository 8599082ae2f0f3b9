package node

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	sup "github.com/supnode/supnode/supervisor"
)

// leaderRPC is a typed call to the leader, which may be the local node.
type leaderRPC[Q, A any] struct {
	method  string
	handler func(*server, context.Context, Q) (A, error) // at the leader
}

// The RPCs that the leader serves.
var (
	doRPC         = leaderRPC[request.Envelope, Outcome]{methodDo, (*server).handleDo}
	readRPC       = leaderRPC[Query, Answer]{methodRead, (*server).handleRead}
	transferRPC   = leaderRPC[transferRequest, sup.NodeName]{methodTransfer, (*server).handleTransfer}
	deliveredRPC  = leaderRPC[fsm.Delivered, deliveredReply]{methodDelivered, (*server).handleDelivered}
	membershipRPC = leaderRPC[membership.Change, struct{}]{membership.MethodChange, (*server).handleMembership}
	permitRPC     = leaderRPC[struct{}, struct{}]{methodPermit, (*server).handlePermit}
)

// call calls the leader, retrying across leader changes.
func (q leaderRPC[Q, A]) call(ctx context.Context, n *Node, req Q) (a A, err error) {
	err = n.router.AtLeader(ctx, func(ctx context.Context, at routing.Target) error {
		a, err = q.callAt(ctx, n, at, req)
		return err
	})
	return a, err
}

// callFor is like call, but fails at once if the leader is too old to know the method, which serves a feature.
func (q leaderRPC[Q, A]) callFor(ctx context.Context, n *Node, f feature.Feature, name string, req Q) (a A, err error) {
	err = n.router.AtLeader(ctx, func(ctx context.Context, at routing.Target) error {
		if a, err = q.callAt(ctx, n, at, req); peers.IsUnsupported(err) && !f.In(n.version()) {
			return &sup.Problem{Code: sup.CodeOlderNodes, Node: at.Name, Detail: fmt.Sprintf(
				"the leader %s does not support %s: install this version of supnode on every node, run `supnode cluster upgrade`, then retry", at.Name, name)}
		}
		return err
	})
	return a, err
}

// callAt makes one attempt.
func (q leaderRPC[Q, A]) callAt(ctx context.Context, n *Node, at routing.Target, req Q) (a A, err error) {
	if at.Local {
		return q.callLocal(ctx, n, req)
	}
	err = n.port.Call(ctx, at.Addr, at.Name, q.method, req, &a)
	return a, err
}

func (q leaderRPC[Q, A]) callLocal(ctx context.Context, n *Node, req Q) (a A, err error) {
	s := n.server()
	if s == nil {
		return a, n.router.NotLeader()
	}
	return q.handler(s, ctx, req)
}

// serve registers the RPC handler. check authorizes and validates each request.
func (q leaderRPC[Q, A]) serve(n *Node, check func(context.Context, sup.NodeName, Q) error) {
	peers.Handle(n.port, q.method, func(ctx context.Context, from sup.NodeName, req Q) (any, error) {
		if err := check(ctx, from, req); err != nil {
			return nil, err
		}
		a, err := q.callLocal(ctx, n, req)
		return a, err
	})
}

// serveElection registers a handler of package election, which only servers have.
func serveElection[Q, A any](n *Node, method string, handler func(*election.Manager, context.Context, Q) (A, error)) {
	peers.Handle(n.port, method, func(ctx context.Context, _ sup.NodeName, req Q) (any, error) {
		s := n.server()
		if s == nil {
			return nil, fmt.Errorf("node %s is not a server", n.cfg.Name)
		}
		return handler(s.election, ctx, req)
	})
}
