package node

import (
	"time"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/overload"
	"github.com/supnode/supnode/node/internal/service"
)

// loadHooks creates the monitor of the node's scheduling delay and lapses.
func (n *Node) loadHooks() service.Hooks {
	cfg := overload.Config{
		TTL:   func() time.Duration { return time.Duration(n.peers.Lease().TTL) },
		Votes: func() bool { return n.server() != nil && len(n.peers.Book.Names()) > 1 },
	}
	if !n.cfg.local && n.cfg.Behaviors != nil && len(n.cfg.Behaviors.Names()) > 0 { // the stock binary has no program around its node
		cfg.Log = n.notices()
	}
	n.load = overload.New(cfg)
	return service.Hooks{
		Run: n.load.Run, Metrics: n.load.Metric(),
		Problems: []service.ProblemKind{service.LocalProblem(health.LeaseLapses, n.load.RepeatedLapses)},
	}
}
