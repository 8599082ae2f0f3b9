package daemon

import (
	"io"
	"slices"
	"sync"
	"time"
)

const (
	// maxQueuedLog bounds the bytes that wait for a blocked log.
	maxQueuedLog = 1 << 20
	// logWait is how long a line waits for a log that has kept up so far, so that the lines before a
	// crash or an exit are not lost.
	logWait = 10 * time.Millisecond
	// logFlushWait bounds the wait for queued lines at shutdown.
	logFlushWait = time.Second
)

// logQueue keeps a blocked log, such as a file on a stalled disk, from delaying lease renewals. It
// drops the lines that exceed maxQueuedLog.
type logQueue struct {
	out     io.Writer
	dropped func(lines int) // called when the log has caught up; it may write

	mu      sync.Mutex // guards the fields below
	lines   [][]byte
	bytes   int
	lost    int
	drained chan struct{} // closed when the writing goroutine ends; nil if there is none
}

// Write queues one line.
func (q *logQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	var drained chan struct{}
	if q.bytes > 0 && q.bytes+len(line) > maxQueuedLog {
		q.lost++
	} else {
		q.lines, q.bytes = append(q.lines, slices.Clone(line)), q.bytes+len(line)
	}
	if q.drained == nil {
		drained = make(chan struct{})
		q.drained = drained
		go q.drain()
	}
	q.mu.Unlock()
	waitFor(drained, logWait)
	return len(line), nil
}

// drain writes lines until none is left.
func (q *logQueue) drain() {
	for {
		q.mu.Lock()
		lines, lost := q.lines, q.lost
		q.lines, q.bytes, q.lost = nil, 0, 0
		if len(lines) == 0 {
			close(q.drained)
			q.drained = nil
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		for _, line := range lines {
			_, _ = q.out.Write(line) // there is nowhere to report a failure
		}
		if lost > 0 {
			q.dropped(lost)
		}
	}
}

// flush waits for the queued lines, unless the log is blocked.
func (q *logQueue) flush() {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	waitFor(drained, logFlushWait)
}

func waitFor(done <-chan struct{}, limit time.Duration) {
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-time.After(limit):
	}
}
