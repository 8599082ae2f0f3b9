package ports

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/lifetime"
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
	// Replicas returns the members of a replica set.
	Replicas(ctx context.Context, set sup.Key, stale bool) ([]sup.ChildInfo, error)
	HasLeader() bool
	NodeAddr(context.Context, sup.NodeName) (string, error)
}

// Service forwards the connections of one node.
type Service struct {
	host    *service.Host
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

// New returns a Service.
func New(h *service.Host, c Cluster) *Service {
	s := &Service{host: h, cluster: c, peers: h.Peers, life: h.Life, log: h.Log, tunnels: newTunnels(),
		forwarded: make(chan struct{}, maxForwarded())}
	s.accepting, s.stopAccepting = context.WithCancel(context.Background())
	return s
}

// SetRunner gives the service access to the local commands.
func (s *Service) SetRunner(r *guardian.Runner) { s.runner.Store(r) }

// Close closes all tunnels.
func (s *Service) Close() {
	s.stopAccepting()
	s.tunnels.close()
}
