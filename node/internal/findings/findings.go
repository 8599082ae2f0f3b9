// Package findings finds the problems of nodes, children and jobs in the leader's state. The other services find
// the problems of their own features.
package findings

import (
	"context"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// Leader provides what the leader knows beyond its state. Both functions return nil on any other node.
type Leader struct {
	Servers   func() []sup.ServerInfo
	Schedules func() []sup.ScheduleInfo
}

// Hooks returns the service's hooks.
func Hooks(h *service.Host, leader Leader) service.Hooks {
	kinds := []service.ProblemKind{
		service.StateProblem(h, health.NodeDown, downNodes),
		{Kind: health.ServerDown, Scope: service.Cluster, Find: func(ctx context.Context) []service.Problem {
			servers := leader.Servers() // it may read the state itself
			find := func(s *fsm.State) []service.Problem { return unavailableServers(servers, s.Node, time.Now()) }
			return service.StateProblem(h, health.ServerDown, find).Find(ctx)
		}},
		service.StateProblem(h, health.AgentsOff, new(agentWatcher).find),
		service.StateProblem(h, health.SingleServer, func(s *fsm.State) []service.Problem {
			return singleServer(s.ServerCount(), s.Nodes())
		}),
		service.StateProblem(h, health.Memory, func(s *fsm.State) []service.Problem { return memoryShortages(reservations(s)) }),
		service.StateProblem(h, health.ServiceDown, shortfalls(fsm.NoneReady, "down")),
		service.StateProblem(h, health.Disconnected, shortfalls(fsm.NoneReachable, "disconnected")),
		service.StateProblem(h, health.Degraded, shortfalls(fsm.SomeReady, "degraded")),
		service.StateProblem(h, health.CrashLoop, crashLoops),
		service.StateProblem(h, health.SlowStart, slowStarts),
		service.StateProblem(h, health.Rollout, incompleteRollouts),
		service.StateProblem(h, health.Alarm, failingAlarms),
		service.StateProblem(h, health.RetainedKeys, excessKeys),
		service.StateProblem(h, health.UnreadableState, unreadableReleases),
	}
	jobs := &jobFinder{schedules: leader.Schedules}
	for _, kind := range []*health.Kind{health.JobBlocked, health.JobWaiting, health.JobFailed, health.JobOverdue} {
		kinds = append(kinds, service.ProblemKind{Kind: kind, Scope: service.Cluster, Find: func(ctx context.Context) []service.Problem {
			var index uint64 // stays 0 unless this node leads
			service.StateProblem(h, kind, func(s *fsm.State) []service.Problem { index = s.Index(); return nil }).Find(ctx)
			return jobs.find(index)[kind]
		}})
	}
	return service.Hooks{Problems: kinds}
}
