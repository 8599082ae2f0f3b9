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
	// pastRateLimit is more than podman reads between two checks while a registry refuses it.
	pastRateLimit = 1 << 20
)

var (
	errRestart     = errors.New("the pull is restarted")
	errRateLimited = errors.New("the registry limits requests (429 Too Many Requests); try later, or log in with pull_secret")
)

// runPull runs a podman command that downloads, and ends it if it stops reading. Podman has no such
// timeout.
func (e *Engine) runPull(ctx context.Context, c command, joined *atomic.Bool) (out string, err error) {
	for {
		attempt, cancel := context.WithCancelCause(ctx)
		watched := make(chan struct{})
		close(watched)
		c.limited = new(atomic.Bool)
		c.started = func(pid int) {
			watched = make(chan struct{})
			go func() {
				defer close(watched)
				cancel(e.awaitStall(attempt, pid, joined, c.limited))
			}()
		}
		out, err = c.run(attempt)
		stalled := context.Cause(attempt)
		cancel(nil)
		<-watched
		switch {
		case err == nil || ctx.Err() != nil:
			return out, err
		case stalled == nil && c.limited.Load():
			return out, fmt.Errorf("%w: %w", errRateLimited, err)
		case stalled == nil:
			return out, err
		case !errors.Is(stalled, errRestart):
			return "", stalled
		}
	}
}

// awaitStall returns when a process has stalled or ctx is done. limited is set while it waits for a rate limit.
func (e *Engine) awaitStall(ctx context.Context, pid int, joined, limited *atomic.Bool) error {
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
			if read-last >= pastRateLimit && last > 0 {
				limited.Store(false)
			}
			last, quiet = read, 0
		case quiet >= restartPolls && !limited.Load() && joined.Swap(false):
			return errRestart
		default:
			// This waits while the storage is locked, which is no fault of the registry.
			if _, err := listImages(ctx); err != nil {
				quiet = 0
			}
		}
	}
	if limited.Load() {
		return errRateLimited
	}
	return fmt.Errorf("the download stalled for %s", stallPolls*e.config.StallPoll)
}
