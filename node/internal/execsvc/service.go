// Package execsvc gives access to exec children on any node: their logs, signals and ports. It also
// serves the child socket.
package execsvc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/node/agent/guardian"
	"github.com/supnode/supnode/node/childlog"
	"github.com/supnode/supnode/node/internal/lifetime"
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
	// Replicas returns the members of a replica set.
	Replicas(ctx context.Context, set sup.Key, stale bool) ([]sup.ChildInfo, error)
	Schedule(context.Context, sup.Key) (sup.ScheduleInfo, error)
	HasLeader() bool
	Nodes(context.Context) ([]sup.NodeInfo, error)
	NodeAddr(context.Context, sup.NodeName) (string, error)
	Checkpoint(context.Context, sup.Key) (state []byte, found bool, err error)
	SaveCheckpoint(context.Context, fsm.Checkpoint) error
	Authorize(ctx context.Context, from sup.NodeName, needs sup.Role) error
}

// Service is the exec service of one node.
type Service struct {
	cluster Cluster
	logs    *guardian.Logs
	peers   *peers.Client
	life    *lifetime.Lifetime
	log     hclog.Logger

	runner    atomic.Pointer[guardian.Runner] // nil if exec is disabled
	sampler   *sampler
	tunnels   *tunnels
	forwarded chan struct{} // one element per multiplexed connection
	draining  atomic.Bool

	paused       atomic.Bool // for a restart in place
	childSockets inplace.Gate
	restarts     uint64 // how often the process has restarted in place

	publisher     atomic.Pointer[Publisher]
	accepting     context.Context // done when the published ports close
	stopAccepting context.CancelFunc
}

// New returns a Service and registers its RPC handlers.
func New(c Cluster, logs *guardian.Logs, p *peers.Client, life *lifetime.Lifetime, log hclog.Logger) *Service {
	s := &Service{cluster: c, logs: logs, peers: p, life: life, log: log, tunnels: newTunnels(),
		forwarded: make(chan struct{}, maxForwarded())}
	s.accepting, s.stopAccepting = context.WithCancel(context.Background())
	handle(s, methodLogs, func(ctx context.Context, _ sup.NodeName, q guardian.LogRead) (any, error) {
		q.Wait = min(q.Wait, childlog.Wait)
		return s.logs.Read(ctx, q)
	})
	handle(s, methodSignal, func(_ context.Context, _ sup.NodeName, q signalRequest) (any, error) {
		return nil, s.signalLocal(q)
	})
	s.serveTunnels()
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
func (s *Service) Startable(ctx context.Context, commands [][]json.RawMessage) (reasons []string, ok bool) {
	if r := s.runner.Load(); r != nil {
		return r.Startable(ctx, commands)
	}
	return nil, false
}

// Close closes all tunnels.
func (s *Service) Close() { s.tunnels.close() }

func notRunning(k sup.Key, why string) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNotRunning, Supervisor: k.Supervisor, Child: k.Child, Detail: fmt.Sprintf("child %s %s", k, why)}
}

// notACommand rejects an operation that only exec children support.
func notACommand(k sup.Key, behavior, what string) *sup.Problem {
	is := fmt.Sprintf("has the behavior %q", behavior)
	if behavior == "" {
		is = "is a supervisor"
	}
	return &sup.Problem{Code: sup.CodeInvalidSpec, Child: k.Child, Detail: fmt.Sprintf("child %s %s: only a command (exec) %s", k, is, what)}
}

// callError converts a failed call to the child's node into a problem.
func callError(k sup.Key, at sup.NodeName, err error, feature string) error {
	var p *sup.Problem
	switch {
	case errors.As(err, &p):
		return err
	case peers.IsUnsupported(err):
		return &sup.Problem{Code: sup.CodeOlderNodes, Node: at, Reasons: []sup.NodeReason{{Node: at, Reason: "it runs an older supnode"}},
			Detail: fmt.Sprintf("child %s runs on node %s, whose supnode version does not support %s: upgrade that node", k, at, feature)}
	}
	return &sup.Problem{Code: sup.CodeNodeUnreachable, Node: at, Detail: fmt.Sprintf("child %s runs on node %s, which does not answer: %s", k, at, err)}
}
