package node

import (
	"context"
	"errors"
	"slices"

	"github.com/supnode/supnode/node/internal/consensus/membership"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// maxClusterProblems bounds the problems of one kind, and so the series of the metric.
const maxClusterProblems = 100

func (s *server) handleClusterProblems(ctx context.Context, _ struct{}) ([]NodeProblem, error) {
	return s.node.clusterProblems(ctx, service.Cluster, service.Surveyed), nil
}

// askClusterProblems falls back to what this node knows if there is no leader, or that is too old.
func (n *Node) askClusterProblems(ctx context.Context) ([]NodeProblem, error) {
	if n.router.LeaderName() != "" {
		call, cancel := context.WithTimeout(ctx, n.port.Timeout(problemsTimeout))
		defer cancel()
		found, err := n.atLeader.problems.Call(call, struct{}{})
		p, refused := errors.AsType[*sup.Problem](err)
		tooOld := refused && p.Code == sup.CodeOlderNodes
		if err == nil || !tooOld && n.router.LeaderName() != "" {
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
