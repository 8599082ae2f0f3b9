package exec

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// methodUsage reads the usage of one node's commands: sup.UsageQuery → sup.Usage.
const methodUsage = "usage"

// hostTimeout keeps a list of nodes quick when one of them hangs. Its figures are then left out.
const hostTimeout = time.Second

func (s *Service) localUsage(q sup.UsageQuery) sup.Usage {
	u := sup.Usage{Nodes: []sup.NodeUsage{{Node: s.peers.Name}}}
	if !q.HostsOnly {
		u = s.sampler.query(s.peers.Name, q)
	}
	u.Nodes[0].Host = s.host.usage()
	return u
}

// Usage collects usage from all nodes concerned. A node that fails is listed with its error.
func (s *Service) Usage(ctx context.Context, q sup.UsageQuery) (sup.Usage, error) {
	nodes, err := s.usageNodes(ctx, q)
	if err != nil {
		return sup.Usage{}, err
	}
	all := sup.Usage{Commands: []sup.CommandUsage{}, Nodes: []sup.NodeUsage{}}
	var mu sync.Mutex
	reported := peers.FanOut(nodes, func(node sup.NodeInfo) []sup.NodeUsage {
		u, err := s.usageOn(ctx, node, q)
		if err != nil {
			return []sup.NodeUsage{{Node: node.Name, Error: err.Error()}}
		}
		mu.Lock()
		defer mu.Unlock()
		all.Commands = q.Top(append(all.Commands, u.Commands...)) // at once, to bound the memory
		return u.Nodes
	})
	all.Nodes = append(all.Nodes, slices.Concat(reported...)...)
	slices.SortFunc(all.Nodes, func(a, b sup.NodeUsage) int { return cmp.Compare(a.Node, b.Node) })
	return all, ctx.Err()
}

// usageNodes validates a query and returns the nodes to ask.
func (s *Service) usageNodes(ctx context.Context, q sup.UsageQuery) ([]sup.NodeInfo, error) {
	switch {
	case q.Child != "" && q.Supervisor == "":
		return nil, sup.InvalidSpec([]sup.FieldError{{Location: "query.child", Message: "child requires supervisor"}})
	case q.History && q.Child == "":
		return nil, sup.InvalidSpec([]sup.FieldError{{Location: "query.history", Message: "history requires child"}})
	case q.Child != "":
		child, _, err := s.cluster.Child(ctx, sup.Key{Supervisor: q.Supervisor, Child: q.Child}, "", false)
		if err != nil || child.Node == "" {
			return nil, err
		}
		q.Node = cmp.Or(q.Node, child.Node)
	}
	if q.Node != "" {
		addr, err := s.cluster.NodeAddr(ctx, q.Node)
		return []sup.NodeInfo{{Name: q.Node, Addr: addr}}, err
	}
	nodes, err := s.cluster.Nodes(ctx)
	return slices.DeleteFunc(nodes, func(n sup.NodeInfo) bool { return n.Status == "left" }), err
}

func (s *Service) usageOn(ctx context.Context, node sup.NodeInfo, q sup.UsageQuery) (u sup.Usage, err error) {
	switch {
	case node.Name == s.peers.Name:
		return s.localUsage(q), nil
	case node.Status == "down":
		return u, errors.New("the node is not up")
	}
	timeout := s.peers.Port.Timeout(callTimeout)
	if q.HostsOnly {
		timeout = hostTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = s.peers.Port.Call(ctx, node.Addr, node.Name, methodUsage, q, &u)
	return u, err
}
