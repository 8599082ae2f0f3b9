// Package exec gives access to exec children on any node: their logs, signals, usage and consoles. It
// also serves the child socket.
package exec

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/exec/childlog"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// callTimeout bounds one call to the node that runs a child.
const callTimeout = 5 * time.Second

// Cluster is the service's view of the replicated state.
type Cluster interface {
	// Child looks up a child by key, or by global name if name is set. It also returns the node on
	// which the child last ran.
	Child(ctx context.Context, k sup.Key, name string, stale bool) (*sup.ChildInfo, sup.NodeName, error)
	Schedule(context.Context, sup.Key) (sup.ScheduleInfo, error)
	Nodes(context.Context) ([]sup.NodeInfo, error)
	Replicas(ctx context.Context, set sup.Key, stale bool) ([]sup.ChildInfo, error)
	NodeAddr(context.Context, sup.NodeName) (string, error)
	Checkpoint(context.Context, sup.Key) (state []byte, found bool, err error)
	SaveCheckpoint(context.Context, fsm.Checkpoint) error
}

// Service is the exec service of one node.
type Service struct {
	node    *service.Host
	cluster Cluster
	logs    *guardian.Logs
	peers   *peers.Client
	log     hclog.Logger

	runner  atomic.Pointer[guardian.Runner] // nil if exec is disabled
	sampler *sampler
	host    hostSampler

	noConsoles bool
	consoles   chan struct{} // one element per local program of a client

	childSockets inplace.Gate
	restarts     uint64 // how often the process has restarted in place
}

// New returns a Service. restarts is how often the process has restarted in place.
func New(h *service.Host, c Cluster, logs *guardian.Logs, dataDir string, restarts uint64) *Service {
	s := &Service{
		node: h, cluster: c, logs: logs, peers: h.Peers, log: h.Log, restarts: restarts,
		consoles: make(chan struct{}, maxConsoles),
	}
	s.host.proc, s.host.dataDir = "/proc", dataDir
	s.sampler = &sampler{trees: newTrees(), snapshot: func() []guardian.CommandSnapshot {
		if r := s.runner.Load(); r != nil {
			return r.Snapshot()
		}
		return nil
	}}
	return s
}

// Hooks returns the service's hooks.
func (s *Service) Hooks() service.Hooks {
	return service.Hooks{Serve: s.serve, Run: func(ctx context.Context) { s.sampler.run(ctx, &s.host, s.node.Busy) }}
}

func (s *Service) serve() {
	service.Handle(s.node, methodLogs, service.Role(sup.RoleOperator),
		func(ctx context.Context, _ sup.NodeName, q guardian.LogRead) (any, error) {
			q.Wait = min(q.Wait, childlog.Wait)
			return s.logs.Read(ctx, q)
		})
	service.Handle(s.node, methodListLogs, service.Role(sup.RoleOperator),
		func(_ context.Context, _ sup.NodeName, n sup.Name) ([]sup.Key, error) {
			return guardian.ListLogs(s.logs, n, maxListedLogs), nil
		})
	service.Handle(s.node, methodFailedOutput, service.Role(sup.RoleOperator),
		func(_ context.Context, _ sup.NodeName, q failedOutputRequest) (string, error) {
			return s.localFailedOutput(q), nil
		})
	service.Handle(s.node, methodSignal, service.Role(sup.RoleOperator),
		func(_ context.Context, _ sup.NodeName, q signalRequest) (any, error) {
			return nil, s.signalLocal(q)
		})
	service.Handle(s.node, methodUsage, service.Role(sup.RoleViewer),
		func(_ context.Context, _ sup.NodeName, q sup.UsageQuery) (sup.Usage, error) {
			return s.localUsage(q), nil
		})
}

// SetRunner gives the service access to the local commands.
func (s *Service) SetRunner(r *guardian.Runner) { s.runner.Store(r) }

// Runner returns nil if the node runs no commands.
func (s *Service) Runner() *guardian.Runner { return s.runner.Load() }

// Startable implements preflight.Runner.
func (s *Service) Startable(
	ctx context.Context, commands [][]json.RawMessage, variables map[int][]string, supervisors map[int]sup.Name,
) (reasons []string, ok bool) {
	if r := s.runner.Load(); r != nil {
		return r.StartableWith(ctx, commands, variables, supervisors)
	}
	return nil, false
}
