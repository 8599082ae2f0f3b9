package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/diskspace"
	"github.com/supnode/supnode/internal/reload"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// NodeProblem is a fault of a node that the status of its children does not show.
type NodeProblem struct {
	Node     sup.NodeName `json:"node" cbor:"1,keyasint"`
	Kind     string       `json:"kind" cbor:"2,keyasint" doc:"A label of the metric supnode_problems, such as disk_full. Later releases may add kinds."`
	Severity string       `json:"severity" cbor:"3,keyasint" enum:"warning,critical"`
	Detail   string       `json:"detail" cbor:"4,keyasint"`
}

const (
	// methodProblems asks a node for its own problems: struct{} → []NodeProblem.
	methodProblems = "problems"

	severityWarning, severityCritical = "warning", "critical"
	// kindUnreachable is the only kind that a node cannot find by itself.
	kindUnreachable = "unreachable"

	maxProblemsPerKind = 10
	problemTimeout     = time.Second     // of the call to one node
	problemsTimeout    = 4 * time.Second // after which no further node is asked
	// reachInterval is how often scrapes make the leader call the other nodes, per 20 of them.
	reachInterval = 15 * time.Second
)

// problemKinds feeds status, the dashboard, the metric supnode_problems and its alert. find must be
// quick and local, and may return empty strings.
var problemKinds = []struct {
	kind, severity string
	find           func(*Node) []string
}{
	{"secrets_key", severityCritical, onServer(func(s *server) []string { return []string{s.node.keys.Problem(s.secretKeysInUse())} })},
	{"disk_full", severityCritical, func(n *Node) []string { return errorText(diskspace.CheckStart(n.cfg.DataDir, 0)) }},
	{"disk_low", severityWarning, (*Node).lowDisks},
	{"bundle", severityWarning, onServer(func(s *server) []string { return s.node.bundles.Problems() })},
	{"image", severityWarning, (*Node).failedPulls},
	{"certificate", severityWarning, func(n *Node) []string { return reload.Endings(n.port.Certificates(), time.Now()) }},
	{"guardian", severityWarning, (*Node).outdatedGuardian},
	{"network", severityWarning, func(n *Node) []string { return []string{n.networkWarning()} }},
}

func onServer(find func(*server) []string) func(*Node) []string {
	return func(n *Node) []string {
		if s := n.server(); s != nil {
			return find(s)
		}
		return nil
	}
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

func (n *Node) failedPulls() (found []string) {
	if n.images.Engine == nil {
		return nil
	}
	failures := n.images.Engine.Status().Failures
	for _, image := range slices.Sorted(maps.Keys(failures)) {
		found = append(found, fmt.Sprintf("cannot pull image %s: %s", image, failures[image]))
	}
	return found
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

func (n *Node) localProblems() (all []NodeProblem) {
	for _, k := range problemKinds {
		found := slices.DeleteFunc(k.find(n), func(detail string) bool { return detail == "" })
		for _, detail := range found[:min(len(found), maxProblemsPerKind)] {
			all = append(all, NodeProblem{n.cfg.Name, k.kind, k.severity, fsm.KeptText(detail)})
		}
	}
	return all
}

func (n *Node) serveProblems(ctx context.Context, from sup.NodeName, _ struct{}) (any, error) {
	if err := n.authorize(ctx, from, sup.RoleViewer); err != nil {
		return nil, err
	}
	return n.localProblems(), nil
}

// Problems asks every live node for its problems, and returns the critical ones first. A node that
// does not answer is a problem too. Without a leader, it returns only this node's.
func (n *Node) Problems(ctx context.Context) ([]NodeProblem, error) {
	all := n.localProblems()
	if n.router.LeaderName() != "" {
		nodes, err := n.Nodes(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, n.remoteProblems(ctx, nodes)...)
	}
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
			return []NodeProblem{{m.Name, kindUnreachable, severityWarning, fsm.KeptText(fmt.Sprintf(
				"it does not answer %s at %s, so its ports and logs may be unavailable; check rpc.advertise and firewalls: %v", n.cfg.Name, m.Addr, err))}}
		}
		found = found[:min(len(found), 10*maxProblemsPerKind)]
		for i := range found {
			found[i].Node = m.Name // a node speaks only for itself
		}
		return found
	})...)
}

var descProblems = describe("problems", "Problems that supnode status lists. Each node counts its own, and the leader the unreachable nodes.", "kind", "severity")

// problemCollector exports descProblems.
type problemCollector struct {
	node *Node

	mu          sync.Mutex // guards the rest
	next        time.Time  // when to count again
	unreachable int
}

func (*problemCollector) Describe(to chan<- *prometheus.Desc) { to <- descProblems }

func (c *problemCollector) Collect(to chan<- prometheus.Metric) {
	gauge := func(count int, kind, severity string) {
		to <- prometheus.MustNewConstMetric(descProblems, prometheus.GaugeValue, float64(count), kind, severity)
	}
	local := c.node.localProblems()
	for _, k := range problemKinds {
		gauge(countKind(local, k.kind), k.kind, k.severity)
	}
	if c.node.isLeader() {
		gauge(c.countUnreachable(), kindUnreachable, severityWarning)
	}
}

func (c *problemCollector) countUnreachable() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().After(c.next) {
		ctx, cancel := context.WithTimeout(context.Background(), problemsTimeout)
		defer cancel()
		if nodes, err := c.node.Nodes(ctx); err == nil {
			c.unreachable = countKind(c.node.remoteProblems(ctx, nodes), kindUnreachable)
			c.next = time.Now().Add(reachInterval * time.Duration(1+len(nodes)/20))
		}
	}
	return c.unreachable
}

func countKind(problems []NodeProblem, kind string) (count int) {
	for _, p := range problems {
		if p.Kind == kind {
			count++
		}
	}
	return count
}
