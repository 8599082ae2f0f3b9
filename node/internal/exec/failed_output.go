package exec

import (
	"cmp"
	"context"
	"time"

	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// methodFailedOutput reads the end of a failed run from the node where it ran: failedOutputRequest → string.
const methodFailedOutput = "logs.failed"

type failedOutputRequest struct {
	Key    sup.Key       `cbor:"1,keyasint"`
	Within time.Duration `cbor:"2,keyasint"`
}

// FailedOutput returns the masked last lines of a command's last failed run on a node.
func (s *Service) FailedOutput(ctx context.Context, k sup.Key, at sup.NodeName, within time.Duration) (output string, err error) {
	if at == "" {
		child, last, err := s.cluster.Child(ctx, k, "", false)
		if err != nil {
			return "", err
		}
		at = cmp.Or(child.Node, last, s.peers.Name)
	}
	q := failedOutputRequest{k, within}
	if at == s.peers.Name {
		return s.localFailedOutput(q), nil
	}
	addr, err := s.cluster.NodeAddr(ctx, at)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, s.peers.Port.Timeout(callTimeout))
	defer cancel()
	if err := s.peers.Port.Call(ctx, addr, at, methodFailedOutput, q, &output); err != nil {
		return "", peers.ChildCallError(k, at, err)
	}
	return output, nil
}

func (s *Service) localFailedOutput(q failedOutputRequest) string {
	if r := s.runner.Load(); r != nil {
		return r.FailedOutput(q.Key, q.Within)
	}
	return ""
}
