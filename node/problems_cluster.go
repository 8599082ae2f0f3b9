package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/alarm"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/volumes"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxClusterProblems bounds the problems of one kind, and so the series of the metric.
	maxClusterProblems = 100
	// failingAttempts is the number of failures after which an alarm is a problem.
	failingAttempts = 3
)

// clusterProblemKind is a kind of problem that the leader finds for the whole cluster. find leaves Kind and
// Severity empty, and must also work on other nodes.
type clusterProblemKind struct {
	kind, severity string
	find           func(*Node, context.Context) []NodeProblem
}

var (
	// stateProblemKinds follow from the leader's own data.
	stateProblemKinds = []clusterProblemKind{
		{"service_down", severityCritical, inState(outages)},
		{"no_backend", severityWarning, inState(idleListeners)},
		{"alarm", severityWarning, inState(failingAlarms)},
		{"route_certificate", severityWarning, (*Node).routeCertificates},
	}
	// surveyedProblemKinds need calls to the nodes.
	surveyedProblemKinds = []clusterProblemKind{
		{"port", severityCritical, (*Node).closedPorts},
		{"port", severityCritical, (*Node).closedRouteListeners},
		{"volume", severityCritical, (*Node).blockedVolumes},
	}
	allClusterProblemKinds = slices.Concat(stateProblemKinds, surveyedProblemKinds)
)

var clusterProblemsRPC = leaderRPC[struct{}, []NodeProblem]{"problems.cluster",
	func(s *server, ctx context.Context, _ struct{}) ([]NodeProblem, error) {
		if !s.node.isLeader() {
			return nil, s.node.router.NotLeader()
		}
		return s.node.clusterProblems(ctx, allClusterProblemKinds), nil
	}}

// askClusterProblems falls back to what this node knows if there is no leader, or that is too old.
func (n *Node) askClusterProblems(ctx context.Context) []NodeProblem {
	if n.router.LeaderName() != "" {
		call, cancel := context.WithTimeout(ctx, n.port.Timeout(problemsTimeout))
		defer cancel()
		if found, err := clusterProblemsRPC.call(call, n, struct{}{}); err == nil {
			return found
		}
	}
	return n.clusterProblems(ctx, allClusterProblemKinds)
}

func (n *Node) clusterProblems(ctx context.Context, kinds []clusterProblemKind) []NodeProblem {
	ctx, cancel := context.WithTimeout(ctx, n.port.Timeout(problemTimeout))
	defer cancel()
	return slices.Concat(peers.FanOut(kinds, func(k clusterProblemKind) []NodeProblem {
		found := k.find(n, ctx)
		found = found[:min(len(found), maxClusterProblems)]
		for i, p := range found {
			top, _, _ := strings.Cut(string(p.Supervisor), "/")
			found[i] = NodeProblem{p.Node, sup.Name(top), k.kind, k.severity, fsm.KeptText(p.Detail)}
		}
		return found
	})...)
}

func workloadProblem(of sup.Name, format string, args ...any) NodeProblem {
	return NodeProblem{Supervisor: of, Detail: fmt.Sprintf(format, args...)}
}

// inState runs find on the leader only, because the state of another server may be stale.
func inState(find func(*fsm.State) []NodeProblem) func(*Node, context.Context) []NodeProblem {
	return func(n *Node, _ context.Context) (found []NodeProblem) {
		if s := n.server(); s != nil && n.isLeader() {
			s.replica.FSM.View(func(state *fsm.State) { found = find(state) })
		}
		return found
	}
}

func outages(state *fsm.State) (found []NodeProblem) {
	for _, o := range state.Outages(time.Now()) {
		name := strings.TrimSuffix(fmt.Sprintf("%s/%s", o.Service.Supervisor, o.Service.Child), "/")
		found = append(found, workloadProblem(o.Service.Supervisor, "%s is down: %s", name, o.Reason))
	}
	return found
}

// idleListeners finds the routes and ports whose children are neither running nor about to. An unready
// child is a backend of last resort, and an outage.
func idleListeners(state *fsm.State) (found []NodeProblem) {
	check := func(what string, owner sup.Key, backends []fsm.Backend) {
		if len(backends) == 0 && state.Busy(owner.Supervisor) == 0 {
			found = append(found, workloadProblem(owner.Supervisor, "%s has no backend; start %s or scale it up", what, owner))
		}
	}
	services := state.Services()
	for _, r := range services.Routes {
		check("route "+r.Name(), r.Owner, r.Backends)
	}
	for _, p := range services.Ports {
		check("port "+string(p.Listen), p.Owner, p.Backends)
	}
	return found
}

// failingAlarms finds the first failing alarm of each supervisor. Only operators may see its name and error.
func failingAlarms(state *fsm.State) (found []NodeProblem) {
	for rec := range state.Supervisors() {
		for c := range state.WithAlarms(rec.Name, 0) {
			if a := alarm.Failing(c.Kept.Alarms.Data, failingAttempts); a != nil {
				found = append(found, workloadProblem(rec.Name,
					"an alarm or durable message of %s has failed %d times; see `supnode children alarms list %s --failing`",
					c.Key, a.Attempts, rec.Name))
				break
			}
		}
	}
	return found
}

func (n *Node) routeCertificates(context.Context) (found []NodeProblem) {
	for route, why := range n.routes.CertificateProblems {
		found = append(found, workloadProblem(route.Owner.Supervisor, "host %s: %s", route.Host, why))
	}
	return found
}

func (n *Node) closedPorts(ctx context.Context) (found []NodeProblem) {
	for _, port := range n.Ports(ctx) {
		for _, p := range port.Problems {
			found = append(found, NodeProblem{Node: p.Node, Supervisor: port.Supervisor,
				Detail: fmt.Sprintf("cannot listen on %s for %s/%s: %s", port.Listen, port.Supervisor, port.Child, p.Reason)})
		}
	}
	return found
}

func (n *Node) closedRouteListeners(ctx context.Context) (found []NodeProblem) {
	for _, l := range n.routes.ClosedListeners(ctx) {
		found = append(found, NodeProblem{Node: l.Node, Detail: fmt.Sprintf("cannot listen on %s for routes: %s", l.Addr, l.Reason)})
	}
	return found
}

// blockedVolumes finds the volumes whose users could not start, even if they are still running.
func (n *Node) blockedVolumes(ctx context.Context) (found []NodeProblem) {
	s, bound := n.server(), false
	if s != nil && n.isLeader() {
		s.replica.FSM.View(func(state *fsm.State) { bound = len(state.Volumes("")) > 0 })
	}
	if !bound { // the user of an unbound volume is not running, and gives the reason itself
		return nil
	}
	list, _ := s.volumes.List(ctx, volumes.ListRequest{}) // a node that does not answer in time is reported as unreachable
	for _, v := range list {
		if name := fmt.Sprintf("volume %s/%s", v.Supervisor, v.Name); v.Problem != "" && len(v.Users) > 0 {
			found = append(found, workloadProblem(v.Supervisor, "%s: %s", name, strings.Replace(v.Problem, name, "it", 1)))
		}
	}
	return found
}
