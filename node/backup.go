package node

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// Backup is the whole replicated state, with all that was acknowledged before the call: what it writes is a file with a checksum,
// which fsm.Restore reads and Recover puts back. Servers alone have the state. Errors are *supervisor.Problem, or ctx's.
func (n *Node) Backup(ctx context.Context) (io.WriterTo, error) {
	now, err := n.Read(ctx, Query{Kind: QueryNodes})
	if err != nil {
		return nil, err
	}
	s := n.server()
	if s == nil {
		var doors []string
		for _, m := range now.Nodes {
			if m.Role != "agent" && m.Admin != "" {
				doors = append(doors, fmt.Sprintf("%s at %s", m.Name, m.Admin))
			}
		}
		return nil, &sup.Problem{Code: sup.CodeNotAServer, Node: n.cfg.Name,
			Detail: fmt.Sprintf("node %s is an agent and has no replica of the state: ask a server (%s)", n.cfg.Name, strings.Join(doors, ", "))}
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
