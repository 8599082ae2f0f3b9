package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	"github.com/supnode/supnode/node/internal/localtext"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// problemKinds returns the kinds of all services that have one of the scopes.
func (n *Node) problemKinds(scopes ...service.Scope) (kinds []service.ProblemKind) {
	for _, hooks := range n.hooks {
		for _, k := range hooks.Problems {
			if slices.Contains(scopes, k.Scope) {
				kinds = append(kinds, k)
			}
		}
	}
	return kinds
}

func completeProblem(kind *health.Kind, p health.Problem) NodeProblem {
	p.Detail = fsm.KeptText(p.Detail)
	return NodeProblem(kind.Complete(p))
}

func (n *Node) localProblems(ctx context.Context) (all []NodeProblem) {
	for _, k := range n.problemKinds(service.Local) {
		found := k.Find(ctx)
		for _, p := range found[:min(len(found), maxProblemsPerKind)] {
			p.Node = n.cfg.Name
			all = append(all, completeProblem(k.Kind, p))
		}
	}
	return all
}

// Problems returns the problems of the workloads and of every live node, first the critical ones and their
// causes. A node that does not answer is a problem too. Without a leader, it returns only what this
// node can tell.
func (n *Node) Problems(ctx context.Context) ([]NodeProblem, error) {
	var nodes []sup.NodeInfo
	if n.router.LeaderName() != "" {
		var err error
		if nodes, err = n.Nodes(ctx); err != nil {
			return nil, err
		}
	}
	var remote []NodeProblem
	var asking sync.WaitGroup
	asking.Go(func() { remote = n.remoteProblems(ctx, nodes) })
	cluster, err := n.askClusterProblems(ctx)
	asking.Wait()
	if err != nil {
		return nil, err
	}
	all := slices.Concat(cluster, n.localProblems(ctx), remote)
	for i, p := range all {
		all[i].Title = health.Title(health.Problem(p))
		if n.cfg.local {
			all[i].Detail = localtext.Rewrite(p.Detail)
		}
	}
	slices.SortStableFunc(all, func(a, b NodeProblem) int { return health.Compare(health.Problem(a), health.Problem(b)) })
	return all, nil
}

func (n *Node) remoteProblems(ctx context.Context, nodes []sup.NodeInfo) []NodeProblem {
	until := time.Now().Add(problemsTimeout)
	return slices.Concat(peers.FanOut(nodes, func(m sup.NodeInfo) (found []NodeProblem) {
		if m.Name == n.cfg.Name || m.Status == "down" || m.Status == "left" || time.Now().After(until) {
			return nil
		}
		call, cancel := context.WithTimeout(ctx, n.port.Timeout(problemTimeout))
		defer cancel()
		err := n.port.Call(call, m.Addr, m.Name, methodProblems, struct{}{}, &found)
		if err != nil && ctx.Err() == nil {
			return []NodeProblem{completeProblem(health.Unreachable, health.Problem{Node: m.Name, Detail: fmt.Sprintf(
				"it does not answer %s at %s, so its ports and logs may be unavailable; check rpc.advertise and firewalls: %v",
				n.cfg.Name, m.Addr, err)})}
		}
		found = found[:min(len(found), 10*maxProblemsPerKind)]
		for i := range found {
			found[i].Node, found[i].Supervisor = m.Name, "" // a node speaks only for itself
		}
		return found
	})...)
}

var descProblems = describe("problems", "Problems that supnode status lists. Each node counts its own, and the leader those of the "+
	"workloads and the unreachable nodes.", "kind", "severity", "supervisor")

// problemCollector exports descProblems.
type problemCollector struct {
	node *Node

	mu       sync.Mutex // guards the rest
	next     time.Time  // when to survey again
	surveyed []NodeProblem
}

func (*problemCollector) Describe(to chan<- *prometheus.Desc) { to <- descProblems }

func (c *problemCollector) Collect(to chan<- prometheus.Metric) {
	counts := map[NodeProblem]int{} // by their labels
	for _, k := range c.node.problemKinds(service.Local) {
		counts[NodeProblem{Kind: k.Kind.Name, Severity: k.Kind.Severity}] = 0
	}
	ctx, cancel := context.WithTimeout(context.Background(), problemsTimeout)
	defer cancel()
	found := c.node.localProblems(ctx)
	if c.node.isLeader() {
		found = slices.Concat(found, c.node.clusterProblems(ctx, service.Cluster), c.survey(ctx))
	}
	for _, p := range found {
		counts[NodeProblem{Kind: p.Kind, Severity: p.Severity, Supervisor: p.Supervisor}]++
	}
	for p, count := range counts {
		to <- prometheus.MustNewConstMetric(descProblems, prometheus.GaugeValue, float64(count), p.Kind, p.Severity, string(p.Supervisor))
	}
}

// survey returns the problems that the leader finds by calling the other nodes. It limits the rate of these calls.
func (c *problemCollector) survey(ctx context.Context) []NodeProblem {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().After(c.next) {
		if nodes, err := c.node.Nodes(ctx); err == nil {
			c.surveyed = append(c.node.clusterProblems(ctx, service.Surveyed),
				slices.DeleteFunc(c.node.remoteProblems(ctx, nodes), func(p NodeProblem) bool {
					return p.Kind != health.Unreachable.Name
				})...)
			c.next = time.Now().Add(surveyInterval * time.Duration(1+len(nodes)/20))
		}
	}
	return c.surveyed
}

// maxClusterProblems bounds the problems of one kind, and so the series of the metric.
const maxClusterProblems = 100

func (s *server) handleClusterProblems(ctx context.Context, _ struct{}) ([]NodeProblem, error) {
	return s.node.clusterProblems(ctx, service.Cluster, service.Surveyed), nil
}

// askClusterProblems falls back to what this node knows if there is no leader.
func (n *Node) askClusterProblems(ctx context.Context) ([]NodeProblem, error) {
	if n.router.LeaderName() != "" {
		call, cancel := context.WithTimeout(ctx, n.port.Timeout(problemsTimeout))
		defer cancel()
		found, err := n.atLeader.problems.Call(call, struct{}{})
		if err == nil || n.router.LeaderName() != "" {
			return found, err
		}
	}
	return n.clusterProblems(ctx, service.Cluster, service.Surveyed), nil
}

func (n *Node) clusterProblems(ctx context.Context, scopes ...service.Scope) []NodeProblem {
	ctx, cancel := context.WithTimeout(ctx, n.port.Timeout(problemTimeout))
	defer cancel()
	return slices.Concat(peers.FanOut(n.problemKinds(scopes...), func(k service.ProblemKind) (all []NodeProblem) {
		found := k.Find(ctx)
		for _, p := range found[:min(len(found), maxClusterProblems)] {
			all = append(all, completeProblem(k.Kind, p))
		}
		return all
	})...)
}

// leaderServers implements findings.Leader.Servers.
func (n *Node) leaderServers() []sup.ServerInfo {
	if s := n.server(); s != nil && s.IsLeader() {
		return membership.OnePerName(s.members.Servers())
	}
	return nil
}

// leaderSchedules implements findings.Leader.Schedules.
func (n *Node) leaderSchedules() []sup.ScheduleInfo {
	if s := n.server(); s != nil && s.IsLeader() {
		return s.allSchedules()
	}
	return nil
}
