package podman

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// stallPoll is how often the progress of a pull is checked, unless Config.StallPoll is set.
	stallPoll = 5 * time.Second
	// A pull fails after stallPolls checks without progress. If another request has joined it, it begins
	// again after restartPolls, because only its own connection may be dead.
	stallPolls, restartPolls = 12, 2
	// minProgress is more than an idle podman reads between two checks.
	minProgress = 4 << 10
)

var errRestart = errors.New("the pull is restarted")

// runPull runs a podman command that downloads, and ends it if it stops reading. Podman has no such
// timeout.
func (e *Engine) runPull(ctx context.Context, c command, joined *atomic.Bool) (out string, err error) {
	for {
		attempt, cancel := context.WithCancelCause(ctx)
		watched := make(chan struct{})
		close(watched)
		c.started = func(pid int) {
			watched = make(chan struct{})
			go func() {
				defer close(watched)
				cancel(e.awaitStall(attempt, pid, joined))
			}()
		}
		out, err = c.run(attempt)
		stalled := context.Cause(attempt)
		cancel(nil)
		<-watched
		switch {
		case err == nil || stalled == nil || ctx.Err() != nil:
			return out, err
		case !errors.Is(stalled, errRestart):
			return "", stalled
		}
	}
}

// awaitStall returns when a process has stalled or ctx is done.
func (e *Engine) awaitStall(ctx context.Context, pid int, joined *atomic.Bool) error {
	var last int64
	for quiet := 0; quiet < stallPolls; {
		if !poll.Sleep(ctx, e.config.StallPoll) {
			return nil
		}
		var read int64
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
		_, err := fmt.Sscanf(string(text), "rchar: %d", &read)
		switch quiet++; {
		case err != nil || read-last >= minProgress: // without I/O accounting, only PullTimeout applies
			last, quiet = read, 0
		case quiet >= restartPolls && joined.Swap(false):
			return errRestart
		default:
			// This waits while the storage is locked, which is no fault of the registry.
			if _, err := listImages(ctx); err != nil {
				quiet = 0
			}
		}
	}
	return fmt.Errorf("the download stalled for %s", stallPolls*e.config.StallPoll)
}
