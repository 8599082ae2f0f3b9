package mux

import (
	"context"
	"net"
	"sync"
	"time"
)

// Race returns the first of n attempts that yields a connection, or nil if none does. Each attempt
// begins when the one before it has taken delay, has called next or has failed. Earlier attempts
// continue, so that a slow route still works if it is the only one. dial must return when its
// context is done.
func Race(
	ctx context.Context, n int, delay time.Duration, dial func(ctx context.Context, i int, next func()) Upstream,
) (winner int, first Upstream) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var attempts sync.WaitGroup
	var once sync.Once
	for i := 0; i < n && ctx.Err() == nil; i++ {
		turn, next := context.WithTimeout(ctx, delay)
		attempts.Go(func() {
			defer next()
			upstream := dial(ctx, i, next)
			if upstream == nil {
				return
			}
			cancel()
			once.Do(func() { winner, first, upstream = i, upstream, nil })
			if upstream != nil {
				unused, _ := net.Pipe()
				unused.Close()
				upstream(ctx, unused) // resets the connection
			}
		})
		<-turn.Done()
	}
	attempts.Wait()
	return winner, first
}
