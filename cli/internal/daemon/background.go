package daemon

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/poll"
)

// backgroundTask runs Options.Beside.
type backgroundTask struct {
	failed chan error // receives the error of a task that failed

	mu     sync.Mutex // guards the rest
	again  func()     // starts the next run; nil before begin and after end
	cancel context.CancelFunc
	done   chan struct{} // closed when the latest run has returned
}

// begin starts the task.
func (t *backgroundTask) begin(ctx context.Context, run func(context.Context) error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed = make(chan error, 1)
	t.again = func() {
		ctx, cancel := context.WithCancel(ctx)
		previous, done := t.done, make(chan struct{})
		t.cancel, t.done = cancel, done
		go func() {
			defer close(done)
			if previous != nil {
				<-previous
			}
			if err := run(ctx); err != nil && ctx.Err() == nil {
				t.failed <- fmt.Errorf("background task: %w", err)
			}
		}()
	}
	t.again()
}

// pause cancels the task and waits until it returns or ctx is done. resume runs it again, unless it
// had finished before.
func (t *backgroundTask) pause(ctx context.Context) (resume func()) {
	t.mu.Lock()
	running, cancel, done := t.again != nil, t.cancel, t.done
	t.mu.Unlock()
	if poll.IsClosed(done) {
		running = false
	}
	if !running {
		return func() {}
	}
	cancel()
	select {
	case <-done:
	case <-ctx.Done():
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.again != nil && len(t.failed) == 0 {
			t.again()
		}
	}
}

// end cancels the task and waits until it returns, timeout expires or now is closed.
func (t *backgroundTask) end(timeout time.Duration, now <-chan struct{}, log hclog.Logger) {
	t.mu.Lock()
	t.again = nil
	t.cancel()
	done := t.done
	t.mu.Unlock()
	select {
	case <-done:
	case <-now:
	case <-time.After(timeout):
		log.Warn("background task did not stop in time", "waited", timeout)
	}
}
