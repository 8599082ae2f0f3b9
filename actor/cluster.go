package actor

import (
	"context"

	"github.com/supnode/supnode/supervisor"
)

// Cluster gives an actor access to supervisors, global names and lifecycle events.
type Cluster interface {
	supervisor.Cluster
	// Named returns the child that holds a global name, or a *supervisor.NameNotFoundError.
	Named(ctx context.Context, name string) (Ref, error)
	// PutName assigns a global name. It returns a *supervisor.NameTakenError if another child holds
	// the name. DeleteName releases it.
	PutName(ctx context.Context, name string, child Ref) error
	DeleteName(ctx context.Context, name string) error
	// Follow calls f for each event after the given ID until ctx is done or f returns an error.
	Follow(ctx context.Context, after uint64, f func(supervisor.Event) error) error
	// OnLifecycleEvent calls f for each new event, in order, until stop is called.
	OnLifecycleEvent(f func(supervisor.Event)) (stop func())
}

// Cluster is the cluster that this child runs in:
//
//	pool, err := supervisor.Find(c, c.Cluster(), "pool")
//
// What waits for this very child, as its own restart or a stop of its supervisor, waits in vain for as long as the handler does: do that
// in c.Go. Nil in a System that belongs to no node.
func (c *Context) Cluster() Cluster { return c.cell.slot.sys.o.Cluster }
