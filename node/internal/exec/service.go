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
	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/node/agent/guardian"
	"github.com/supnode/supnode/node/childlog"
	"github.com/supnode/supnode/node/internal/peers"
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
	Authorize(ctx context.Context, from sup.NodeName, needs sup.Role) error
	AuthorizeStrictly(ctx context.Context, from sup.NodeName, needs sup.Role) error
}

// Service is the exec service of one node.
type Service struct {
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

// New returns a Service and registers its RPC handlers. restarts is how often the process has
// restarted in place.
func New(c Cluster, logs *guardian.Logs, p *peers.Client, dataDir string, restarts uint64, log hclog.Logger) *Service {
	s := &Service{cluster: c, logs: logs, peers: p, log: log, restarts: restarts, consoles: make(chan struct{}, maxConsoles)}
	s.host.proc, s.host.dataDir = "/proc", dataDir
	handle(s, methodLogs, func(ctx context.Context, _ sup.NodeName, q guardian.LogRead) (any, error) {
		q.Wait = min(q.Wait, childlog.Wait)
		return s.logs.Read(ctx, q)
	})
	handle(s, methodSignal, func(_ context.Context, _ sup.NodeName, q signalRequest) (any, error) {
		return nil, s.signalLocal(q)
	})
	s.serveUsage()
	return s
}

// handle registers a handler that requires the operator role.
func handle[Q any](s *Service, method string, handler func(context.Context, sup.NodeName, Q) (any, error)) {
	peers.Handle(s.peers.Port, method, func(ctx context.Context, from sup.NodeName, q Q) (any, error) {
		if err := s.cluster.Authorize(ctx, from, sup.RoleOperator); err != nil {
			return nil, err
		}
		return handler(ctx, from, q)
	})
}

// SetRunner gives the service access to the local commands.
func (s *Service) SetRunner(r *guardian.Runner) { s.runner.Store(r) }

// Startable implements preflight.Runner.
func (s *Service) Startable(ctx context.Context, commands [][]json.RawMessage, variables map[int][]string, supervisors map[int]sup.Name) (reasons []string, ok bool) {
	if r := s.runner.Load(); r != nil {
		return r.StartableWith(ctx, commands, variables, supervisors)
	}
	return nil, false
}
