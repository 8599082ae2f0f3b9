package request

import (
	"context"
	"runtime"
	"sync"
	"time"
)

const (
	// A node has turnsPerProcessor, but so few that the writes of four followers fit in the leader's rpc.MaxHandlers.
	turnsPerProcessor, maxTurns = 16, 60
	// turnCheck is how often a node looks whether a write only waits for a child, which costs nothing.
	turnCheck = 20 * time.Millisecond
	// maxWriteTurn is how long a write counts if the node cannot tell that, as an agent cannot.
	maxWriteTurn = 500 * time.Millisecond
	// abandonedTurn is how long a write still counts after its client has left, because the leader may be working on it.
	abandonedTurn = 100 * time.Millisecond
)

// Turns bounds the writes that a node works on for the clients of its API. A commit answers all its requests at once,
// and their goroutines then delay Raft and the renewals on every server. The others wait in order, so no burst is
// refused, and one whose client gives up meanwhile never reaches the leader.
type Turns struct{ taken chan struct{} }

// NewTurns returns the Turns of a node.
func NewTurns() *Turns {
	return &Turns{make(chan struct{}, min(maxTurns, turnsPerProcessor*runtime.GOMAXPROCS(0)))}
}

// Take waits for a turn. The caller must call done when its write has returned. isPending reports whether the write
// has been applied and awaits its outcome.
func (t *Turns) Take(ctx context.Context, isPending func() bool) (done func(), err error) {
	select {
	case t.taken <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	release := sync.OnceFunc(func() { <-t.taken })
	var mu sync.Mutex // guards check and ends
	var check *time.Timer
	ends := time.Now().Add(maxWriteTurn)
	mu.Lock()
	defer mu.Unlock()
	check = time.AfterFunc(turnCheck, func() {
		mu.Lock()
		defer mu.Unlock()
		if time.Now().Before(ends) && !isPending() {
			check.Reset(turnCheck)
		} else {
			release()
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if ends = time.Now(); ctx.Err() != nil {
			ends = ends.Add(abandonedTurn)
			return
		}
		check.Stop()
		release()
	}, nil
}
