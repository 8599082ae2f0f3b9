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
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxClusterProblems bounds the problems of one kind, and so the series of the metric.
	maxClusterProblems = 100
	// failingAttempts is the number of failures after which an alarm is a problem.
	failingAttempts = 3
)

func (s *server) handleClusterProblems(ctx context.Context, _ struct{}) ([]NodeProblem, error) {
	return s.node.clusterProblems(ctx, service.Cluster, service.Surveyed), nil
}

// askClusterProblems falls back to what this node knows if there is no leader, or that is too old.
func (n *Node) askClusterProblems(ctx context.Context) []NodeProblem {
	if n.router.LeaderName() != "" {
		call, cancel := context.WithTimeout(ctx, n.port.Timeout(problemsTimeout))
		defer cancel()
		if found, err := n.atLeader.problems.Call(call, struct{}{}); err == nil {
			return found
		}
	}
	return n.clusterProblems(ctx, service.Cluster, service.Surveyed)
}

func (n *Node) clusterProblems(ctx context.Context, scopes ...service.Scope) []NodeProblem {
	ctx, cancel := context.WithTimeout(ctx, n.port.Timeout(problemTimeout))
	defer cancel()
	return slices.Concat(peers.FanOut(n.problemKinds(scopes...), func(k service.ProblemKind) (all []NodeProblem) {
		found := k.Find(ctx)
		for _, p := range found[:min(len(found), maxClusterProblems)] {
			top, _, _ := strings.Cut(string(p.Supervisor), "/")
			all = append(all, NodeProblem{p.Node, sup.Name(top), k.Kind, k.Severity, fsm.KeptText(p.Detail)})
		}
		return all
	})...)
}

func outages(state *fsm.State) (found []service.Problem) {
	for _, o := range state.Outages(time.Now()) {
		name := strings.TrimSuffix(fmt.Sprintf("%s/%s", o.Service.Supervisor, o.Service.Child), "/")
		found = append(found, service.WorkloadProblem(o.Service.Supervisor, "%s is down: %s", name, o.Reason))
	}
	return found
}

// failingAlarms finds the first failing alarm of each supervisor. Only operators may see its name and error.
func failingAlarms(state *fsm.State) (found []service.Problem) {
	for rec := range state.Supervisors() {
		for c := range state.WithAlarms(rec.Name, 0) {
			if a := alarm.Failing(c.Kept.Alarms.Data, failingAttempts); a != nil {
				found = append(found, service.WorkloadProblem(rec.Name,
					"an alarm or durable message of %s has failed %d times; see `supnode children alarms list %s --failing`",
					c.Key, a.Attempts, rec.Name))
				break
			}
		}
	}
	return found
}
