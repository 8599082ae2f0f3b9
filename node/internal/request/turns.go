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
	// maxWriteTurn is how long a write counts. After that it probably waits for a child, which costs nothing.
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

// Take waits for a turn. The caller must call done when its write has returned.
func (t *Turns) Take(ctx context.Context) (done func(), err error) {
	select {
	case t.taken <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	release := sync.OnceFunc(func() { <-t.taken })
	lapse := time.AfterFunc(maxWriteTurn, release)
	return func() {
		if ctx.Err() != nil {
			lapse.Reset(abandonedTurn)
			return
		}
		lapse.Stop()
		release()
	}, nil
}
