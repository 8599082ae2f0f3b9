package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/diskspace"
	"github.com/supnode/supnode/internal/reload"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// NodeProblem is a fault of a node, or of a workload if Supervisor is set.
type NodeProblem struct {
	Node       sup.NodeName `json:"node,omitempty" cbor:"1,keyasint"`
	Supervisor sup.Name     `json:"supervisor,omitempty" cbor:"5,keyasint,omitempty" doc:"The top-level supervisor that is affected."`
	Kind       string       `json:"kind" output:"none" cbor:"2,keyasint" doc:"A label of the metric supnode_problems, such as disk_full. Later releases may add kinds."`
	Severity   string       `json:"severity" cbor:"3,keyasint" enum:"warning,critical"`
	Detail     string       `json:"detail" output:"none" cbor:"4,keyasint"`
}

const (
	// methodProblems asks a node for its own problems: struct{} → []NodeProblem.
	methodProblems = "problems"
	// methodClusterProblems asks the leader for the problems of the whole cluster, likewise.
	methodClusterProblems = "problems.cluster"

	// kindUnreachable is found by asking the nodes for their problems.
	kindUnreachable = "unreachable"

	maxProblemsPerKind = 10
	problemTimeout     = time.Second     // of the call to one node
	problemsTimeout    = 4 * time.Second // after which no further node is asked
	// surveyInterval is how often scrapes make the leader call the other nodes, per 20 of them.
	surveyInterval = 15 * time.Second
)

// ownProblemKinds lists the kinds of problems that belong to no service.
func (n *Node) ownProblemKinds() []service.ProblemKind {
	return []service.ProblemKind{
		service.LocalProblem("disk_full", service.Critical, func() []string { return errorText(diskspace.CheckStart(n.cfg.DataDir, 0)) }),
		service.LocalProblem("disk_low", service.Warning, n.lowDisks),
		service.LocalProblem("certificate", service.Warning, func() []string { return reload.Endings(n.access.Certificates(), time.Now()) }),
		service.LocalProblem("guardian", service.Warning, n.outdatedGuardian),
		service.LocalProblem("network", service.Warning, func() []string { return []string{n.networkWarning()} }),
		service.StateProblem(n.host, "service_down", service.Critical, outages),
		service.LocalProblem("no_leader", service.Critical, n.missingLeader),
		service.StateProblem(n.host, "node_down", service.Warning, downNodes),
		service.StateProblem(n.host, "crash_loop", service.Warning, func(s *fsm.State) []service.Problem { return crashLoops(s, time.Now()) }),
		service.StateProblem(n.host, "alarm", service.Warning, failingAlarms),
	}
}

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

func errorText(err error) []string {
	if err == nil {
		return nil
	}
	return []string{err.Error()}
}

func (n *Node) lowDisks() (found []string) {
	if diskspace.CheckStart(n.cfg.DataDir, 0) == nil { // otherwise it is full
		found = errorText(diskspace.Check(n.cfg.DataDir, 0))
	}
	for _, dir := range []string{n.cfg.Exec.Uploads, n.cfg.Exec.Volumes} {
		if dir != "" {
			found = append(found, errorText(diskspace.Check(dir, 0))...)
		}
	}
	return found
}

func (n *Node) missingLeader() []string {
	if n.router.LeaderName() != "" {
		return nil
	}
	return []string{"it cannot reach a leader, because the cluster has lost its quorum or the node is cut off; start the missing servers or check the network"}
}

func (n *Node) outdatedGuardian() []string {
	if n.exec == nil {
		return nil
	}
	if v := n.exec.GuardianVersion(); v == 0 || v >= format.Version {
		return nil
	}
	return []string{"the guardian still runs an earlier release; drain the node and restart its service to replace it"}
}

func (n *Node) localProblems(ctx context.Context) (all []NodeProblem) {
	for _, k := range n.problemKinds(service.Local) {
		found := k.Find(ctx)
		for _, p := range found[:min(len(found), maxProblemsPerKind)] {
			all = append(all, NodeProblem{Node: n.cfg.Name, Kind: k.Kind, Severity: k.Severity, Detail: fsm.KeptText(p.Detail)})
		}
	}
	return all
}

// Problems returns the problems of the workloads and of every live node, critical ones first. A node that
// does not answer is a problem too. Without a leader, it returns only what this node can tell.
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
	all := append(n.askClusterProblems(ctx), n.localProblems(ctx)...)
	asking.Wait()
	all = append(all, remote...)
	slices.SortStableFunc(all, func(a, b NodeProblem) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Node, b.Node))
	})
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
		if err != nil && !peers.IsUnsupported(err) && ctx.Err() == nil {
			return []NodeProblem{{Node: m.Name, Kind: kindUnreachable, Severity: service.Warning, Detail: fsm.KeptText(fmt.Sprintf(
				"it does not answer %s at %s, so its ports and logs may be unavailable; check rpc.advertise and firewalls: %v", n.cfg.Name, m.Addr, err))}}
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
		counts[NodeProblem{Kind: k.Kind, Severity: k.Severity}] = 0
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
				slices.DeleteFunc(c.node.remoteProblems(ctx, nodes), func(p NodeProblem) bool { return p.Kind != kindUnreachable })...)
			c.next = time.Now().Add(surveyInterval * time.Duration(1+len(nodes)/20))
		}
	}
	return c.surveyed
}
