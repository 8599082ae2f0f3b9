package actor

import (
	"context"
	"fmt"
	"sync"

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
	// OnLifecycleEvent calls f for each new event, in order, until stop is called. f may call stop.
	OnLifecycleEvent(f func(supervisor.Event)) (stop func())
}

// Cluster returns the cluster that the actor runs in, or nil in a standalone System:
//
//	pool, err := supervisor.Find(c, c.Cluster(), "pool")
//
// Event subscriptions made through it end with the incarnation. Operations that wait for this
// child, such as restarting it or stopping its supervisor, must be run with [Context.Go].
func (c *Context) Cluster() Cluster {
	if cluster := c.cell.slot.sys.o.Cluster; cluster != nil {
		return scopedCluster{cluster, c.cell}
	}
	return nil
}

// scopedCluster ties subscriptions to an incarnation.
type scopedCluster struct {
	Cluster
	cell *cell
}

// Unwrap gives supervisor handles access to the optional methods of the underlying cluster.
func (s scopedCluster) Unwrap() supervisor.Cluster { return s.Cluster }

// active reports whether callbacks may run. Like handlers, they need the node's lease.
func (s scopedCluster) active() bool { return !s.cell.ending() && s.cell.slot.sys.Open() }

func (s scopedCluster) OnLifecycleEvent(f func(supervisor.Event)) (stop func()) {
	if f == nil {
		panic("actor: OnLifecycleEvent: callback is nil")
	}
	unsubscribe := s.Cluster.OnLifecycleEvent(func(e supervisor.Event) {
		defer func() {
			if v := recover(); v != nil {
				s.cell.stopAfterPanic(fmt.Sprintf("panic in event callback: %s\n%s", clipped(fmt.Sprint(v)), stackOfPanic()))
			}
		}()
		if s.active() {
			f(e)
		}
	})
	stopped := make(chan struct{})
	markStopped := sync.OnceFunc(func() { close(stopped) })
	stop = func() {
		unsubscribe()
		markStopped()
	}
	// Unsubscribing here waits for the callback, even one that has called stop, so it cannot overlap with the next incarnation.
	started := s.cell.startBackground(func(ctx context.Context) error {
		select {
		case <-ctx.Done():
		case <-stopped:
		}
		unsubscribe()
		return nil
	})
	if !started {
		stop()
	}
	return stop
}

func (s scopedCluster) Follow(ctx context.Context, after uint64, f func(supervisor.Event) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(backgroundContext{s.cell, stopping}, cancel)()
	return s.Cluster.Follow(ctx, after, func(e supervisor.Event) error {
		if !s.active() {
			return context.Canceled
		}
		return f(e)
	})
}
