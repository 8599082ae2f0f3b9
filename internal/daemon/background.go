package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/node"
)

// backgroundTask is a running Options.Beside.
type backgroundTask struct {
	cancel context.CancelFunc
	failed chan error    // receives the error of a task that failed
	done   chan struct{} // closed when the task has returned
}

// begin starts Options.Beside.
func (o Options) begin(ctx context.Context, n *node.Node) *backgroundTask {
	ctx, cancel := context.WithCancel(ctx)
	t := &backgroundTask{cancel: cancel, failed: make(chan error, 1), done: make(chan struct{})}
	if o.Beside == nil {
		close(t.done)
		return t
	}
	go func() {
		defer close(t.done)
		if err := o.Beside(ctx, n); err != nil && ctx.Err() == nil {
			t.failed <- fmt.Errorf("background task: %w", err)
		}
	}()
	return t
}

// end cancels the task and waits until it returns, timeout expires or now is closed.
func (t *backgroundTask) end(timeout time.Duration, now <-chan struct{}, log hclog.Logger) {
	t.cancel()
	late := time.NewTimer(timeout)
	defer late.Stop()
	select {
	case <-t.done:
	case <-now:
	case <-late.C:
		log.Warn("background task did not stop in time", "waited", timeout)
	}
}
