package courier

import (
	"context"

	"github.com/supnode/supnode/actor"
	sup "github.com/supnode/supnode/supervisor"
)

// Place is where an incarnation of a child runs.
type Place struct {
	Node        sup.NodeName
	Addr        string // RPC address
	Incarnation actor.Incarnation
	// Transitional means that the incarnation is starting or stopping. Only its node knows whether
	// it accepts messages.
	Transitional bool
	// OnDemand means that the child may be passive, and that Find activates it.
	OnDemand bool
}

// Directory locates children. Its errors wrap actor.ErrGone, actor.ErrNotActor or a context error.
type Directory interface {
	// Version changes whenever a result of Known may change. 0 disables caching.
	Version() uint64
	// Known returns the location of a running child from local knowledge, without blocking.
	Known(k actor.Key) (Place, bool)
	// Find waits for a running incarnation newer than not. It reports false if woken is closed
	// first, and returns ErrGone if the child does not exist.
	Find(ctx context.Context, k actor.Key, not actor.Incarnation, woken <-chan struct{}) (Place, bool, error)
	// Ask queries the leader. It returns ErrGone if the child is not running, along with a Place
	// that may be Transitional or OnDemand.
	Ask(ctx context.Context, k actor.Key) (Place, error)
	// Missed reports that an incarnation was not at its location, so a cache can drop it.
	Missed(k actor.Key, inc actor.Incarnation)
	// ClosedErr returns actor.ErrClosed, with the cause if the node has failed.
	ClosedErr() error
}
