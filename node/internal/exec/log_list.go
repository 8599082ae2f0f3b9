package exec

import (
	"cmp"
	"context"
	"slices"

	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// methodListLogs lists the logs that a node has of a supervisor's tree: sup.Name → []sup.Key.
	methodListLogs = "logs.list"
	maxListedLogs  = 1000
)

// ListLogs returns the commands in a supervisor's tree that have a log on a reachable node.
func (s *Service) ListLogs(ctx context.Context, n sup.Name) ([]sup.Key, error) {
	nodes, err := s.logNodes(ctx)
	if err != nil {
		return nil, err
	}
	all := slices.Concat(peers.FanOut(nodes, func(node sup.NodeInfo) (keys []sup.Key) {
		if node.Name == s.peers.Name {
			return guardian.ListLogs(s.logs, n, maxListedLogs)
		}
		if !s.isAbsent(node) {
			call, cancel := context.WithTimeout(ctx, s.peers.Port.Timeout(callTimeout))
			defer cancel()
			_ = s.peers.Port.Call(call, node.Addr, node.Name, methodListLogs, n, &keys) // the list may be partial
		}
		return keys
	})...)
	slices.SortFunc(all, func(a, b sup.Key) int { return cmp.Compare(a.String(), b.String()) })
	all = slices.Compact(all)
	return all[:min(len(all), maxListedLogs)], ctx.Err()
}
