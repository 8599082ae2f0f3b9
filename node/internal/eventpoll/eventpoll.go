// Package eventpoll lets the subscriptions of a node share their calls to a server. All that have caught up wait
// for the same event, so the node needs one long poll for any number of them.
package eventpoll

import (
	"context"
	"sync"
)

// Group holds the calls in progress by the event after which they read. The zero value is ready to use.
type Group[A any] struct {
	mu    sync.Mutex // guards calls and their waiters
	calls map[uint64]*call[A]
}

type call[A any] struct {
	cancel  context.CancelFunc
	waiters int
	done    chan struct{} // closed when answer and err are set
	answer  A
	err     error
}

// Do returns the result of read, or that of the call for the same since which is already in progress. The result
// is shared, so the caller must not change it. The context of read ends when no caller waits for it, and the
// last of them waits until read has returned.
func (g *Group[A]) Do(ctx context.Context, since uint64, read func(context.Context) (A, error)) (answer A, err error) {
	c := g.join(since, read)
	select {
	case <-c.done:
		answer, err = c.answer, c.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	if isLast := g.leave(since, c); isLast {
		c.cancel()
		<-c.done
	}
	return answer, err
}

func (g *Group[A]) join(since uint64, read func(context.Context) (A, error)) *call[A] {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.calls[since]
	if c == nil {
		ctx, cancel := context.WithCancel(context.Background())
		c = &call[A]{cancel: cancel, done: make(chan struct{})}
		if g.calls == nil {
			g.calls = map[uint64]*call[A]{}
		}
		g.calls[since] = c
		go func() {
			c.answer, c.err = read(ctx)
			g.mu.Lock()
			g.forget(since, c)
			g.mu.Unlock()
			close(c.done)
		}()
	}
	c.waiters++
	return c
}

func (g *Group[A]) leave(since uint64, c *call[A]) (isLast bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c.waiters--
	if c.waiters == 0 {
		g.forget(since, c)
	}
	return c.waiters == 0
}

// forget keeps further callers from joining c. It requires mu.
func (g *Group[A]) forget(since uint64, c *call[A]) {
	if g.calls[since] == c {
		delete(g.calls, since)
	}
}
