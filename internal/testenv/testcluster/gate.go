package testcluster

import (
	"context"
	"sync/atomic"
)

// gate holds up goroutines while it is paused. The zero value is not paused.
type gate struct{ resumed atomic.Pointer[chan struct{}] }

func (g *gate) pause()       { g.resumed.CompareAndSwap(nil, new(make(chan struct{}))) }
func (g *gate) paused() bool { return g.resumed.Load() != nil }

func (g *gate) resume() {
	if resumed := g.resumed.Swap(nil); resumed != nil {
		close(*resumed)
	}
}

func (g *gate) wait(ctx context.Context) error {
	if resumed := g.resumed.Load(); resumed != nil {
		select {
		case <-*resumed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
