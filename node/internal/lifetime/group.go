package lifetime

import (
	"sync"
)

// Group tracks goroutines that callers may start at any time, even during shutdown.
type Group struct {
	mu     sync.Mutex // guards closed and calls of all.Go
	closed bool
	all    sync.WaitGroup
}

// Go runs f and then cleanup in a new goroutine. After Close it only calls cleanup.
func (g *Group) Go(f, cleanup func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		cleanup()
		return
	}
	g.all.Go(func() {
		defer cleanup()
		f()
	})
}

// Close waits for the running goroutines and prevents new ones.
func (g *Group) Close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.all.Wait()
}
