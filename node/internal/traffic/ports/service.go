// Package ports forwards TCP connections to commands on any node, and opens the published ports, which
// package proxy serves.
package ports

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/node/agent/guardian"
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
	HasLeader() bool
	NodeAddr(context.Context, sup.NodeName) (string, error)
	Authorize(ctx context.Context, from sup.NodeName, needs sup.Role) error
}

// Service forwards the connections of one node.
type Service struct {
	cluster Cluster
	peers   *peers.Client
	life    *lifetime.Lifetime
	log     hclog.Logger

	runner    atomic.Pointer[guardian.Runner] // nil if exec is disabled
	tunnels   *tunnels
	forwarded chan struct{} // one element per multiplexed connection
	draining  atomic.Bool

	paused   atomic.Bool // for a restart in place
	restarts uint64      // how often the process has restarted in place

	publisher     atomic.Pointer[Publisher]
	accepting     context.Context // done when the published ports close
	stopAccepting context.CancelFunc
}

// New returns a Service and registers its RPC handlers.
func New(c Cluster, p *peers.Client, life *lifetime.Lifetime, log hclog.Logger) *Service {
	s := &Service{cluster: c, peers: p, life: life, log: log, tunnels: newTunnels(),
		forwarded: make(chan struct{}, maxForwarded())}
	s.accepting, s.stopAccepting = context.WithCancel(context.Background())
	s.serveTunnels()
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

// Close closes all tunnels.
func (s *Service) Close() {
	s.stopAccepting()
	s.tunnels.close()
}
