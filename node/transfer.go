package node

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	sup "github.com/supnode/supnode/supervisor"
)

// methodTransfer asks the leader to hand its leadership over: transferRequest → the leader's name.
const methodTransfer = "transfer"

type transferRequest struct {
	To sup.NodeName `cbor:"1,keyasint,omitempty"`
}

// TransferLeadership transfers leadership to the named server, or to any up-to-date server if to is
// empty, and returns the new leader. It does nothing if to is already the leader. Errors are
// *supervisor.Problem or the context's error.
func (n *Node) TransferLeadership(ctx context.Context, to sup.NodeName) (leader sup.NodeName, err error) {
	if to != "" && !n.isServer(to) {
		var all []string
		for _, s := range n.servers() {
			all = append(all, string(s.Name))
		}
		names := strings.Join(all, ", ")
		return "", &sup.Problem{Code: sup.CodeNodeNotFound, Node: to,
			Detail: fmt.Sprintf("%s is not a server: choose one of %s", to, names)}
	}
	return n.atLeader.transfer.Call(ctx, transferRequest{To: to})
}

// handleTransfer hands this node's leadership over and waits until another leader is known.
func (s *server) handleTransfer(ctx context.Context, req transferRequest) (sup.NodeName, error) {
	switch {
	case req.To == s.node.cfg.Name:
		return req.To, nil
	case len(s.election.OtherVoters()) == 0:
		return "", &sup.Problem{Code: sup.CodeNodeUnreachable, Detail: fmt.Sprintf("cannot transfer leadership: %s is the only server", s.node.cfg.Name)}
	}
	ctx, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx))
	defer cancel()
	if err := s.election.Transfer(ctx, req.To); err != nil {
		return "", &sup.Problem{Code: sup.CodeNodeUnreachable, Node: req.To,
			Detail: fmt.Sprintf("leadership transfer failed; %s remains the leader: %s", s.node.cfg.Name, err)}
	}
	for range poll.Every(ctx, routing.RetryInterval) {
		if leader := s.node.router.LeaderName(); leader != "" && leader != s.node.cfg.Name {
			return leader, nil
		}
	}
	return "", errors.Join(s.node.router.NotLeader(), ctx.Err())
}
