package localtext

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxWait is how long a node waits for a log handler that stays busy.
	maxWait = 500 * time.Millisecond
	// maxPending bounds the records that wait for a blocked handler. Further ones are dropped.
	maxPending = 1000
)

// waiting counts the writers of all nodes, since they share the default logger.
var waiting atomic.Int32

// IsLogging reports whether a node is waiting for the default logger, as when a pager reads its output.
func IsLogging() bool { return waiting.Load() > 0 }

// writeQueue writes a node's records in order. The program's handler may itself be waiting for the node, as
// when it calls an actor, so the node must be able to continue without it.
type writeQueue struct {
	mu        sync.Mutex // guards the fields below
	pending   int
	busySince time.Time     // when pending was last 0
	last      chan struct{} // closed when the newest record is written
}

// write calls handle after the earlier ones. It normally waits for that, because the program may be about to exit.
func (q *writeQueue) write(handle func()) {
	q.mu.Lock()
	if q.pending == maxPending {
		q.mu.Unlock()
		return
	}
	if q.pending == 0 {
		q.busySince = time.Now()
	}
	q.pending++
	wait := maxWait - time.Since(q.busySince)
	previous, done := q.last, make(chan struct{})
	q.last = done
	q.mu.Unlock()

	go func() { // ends with its write, which nothing can interrupt
		defer q.finish(done)
		if previous != nil {
			<-previous
		}
		handle()
	}()
	waiting.Add(1)
	defer waiting.Add(-1)
	select {
	case <-done:
	case <-time.After(wait):
	}
}

func (q *writeQueue) finish(done chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending--
	close(done)
}
