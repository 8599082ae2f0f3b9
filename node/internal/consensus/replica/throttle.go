package replica

import (
	"context"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// workSlice is how long a throttled task runs between rests. A small state needs less in all.
	workSlice = 100 * time.Millisecond
	// A snapshot rests briefly, because the log grows until it is done. A digest rests longer, because all
	// servers compute theirs at the same time and nothing waits for it.
	snapshotRest, digestRest = workSlice, 9 * workSlice
)

// throttle limits the CPU share of a task that reads the whole state while the log is growing (F3). A bulk
// operation may already use all the time that renewals leave, and the task would add to it at once.
type throttle struct {
	rest      time.Duration
	lastIndex func() uint64

	resumed time.Time
	index   uint64 // before the last rest
}

func newThrottle(rest time.Duration, lastIndex func() uint64) *throttle {
	return &throttle{rest: rest, lastIndex: lastIndex, resumed: time.Now(), index: lastIndex()}
}

// yield must be called often. It rests if a slice is over, but not beyond the end of ctx.
func (t *throttle) yield(ctx context.Context) {
	if time.Since(t.resumed) < workSlice {
		return
	}
	if index := t.lastIndex(); index != t.index {
		t.index = index
		poll.Sleep(ctx, t.rest)
	}
	t.resumed = time.Now()
}
