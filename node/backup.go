package node

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// Backup returns a snapshot of the replicated state that includes every write acknowledged before
// the call. Its output is checksummed; see [PrepareRecovery] to restore it. Backup works only on
// servers. Errors are *supervisor.Problem or the context's error.
func (n *Node) Backup(ctx context.Context) (io.WriterTo, error) {
	now, err := n.Read(ctx, Query{Kind: QueryNodes})
	if err != nil {
		return nil, err
	}
	s := n.server()
	if s == nil {
		var servers []string
		for _, m := range now.Nodes {
			if m.Role != "agent" && m.Admin != "" {
				servers = append(servers, peers.Referral(m.Name, m.Admin, m.Addr))
			}
		}
		return nil, &sup.Problem{Code: sup.CodeNotAServer, Node: n.cfg.Name,
			Detail: fmt.Sprintf("node %s is an agent and has no replica of the state: ask a server (%s)", n.cfg.Name, strings.Join(servers, ", "))}
	}
	ctx, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx))
	defer cancel()
	if err := s.replica.FSM.WaitIndex(ctx, now.Index); err != nil {
		return nil, err
	}
	var image *fsm.Image
	s.replica.FSM.View(func(s *fsm.State) { image = s.Capture() })
	return image, nil
}
