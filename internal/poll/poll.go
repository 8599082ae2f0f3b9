// Package poll waits for conditions that have no notification, runs periodic loops, and uses channels
// without blocking.
package poll

import (
	"context"
	"time"
)

const minInterval, maxInterval = 5 * time.Millisecond, 250 * time.Millisecond

// Until calls check, with exponential backoff, until it reports true or fails, or ctx is done.
func Until(ctx context.Context, check func() (bool, error)) error {
	for pause := minInterval; ; pause = min(2*pause, maxInterval) {
		if done, err := check(); done || err != nil {
			return err
		}
		if !Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// Sleep waits for d. It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 { // a select would choose at random
		return ctx.Err() == nil
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Notify wakes the reader of a channel with capacity one, unless a wake-up is already pending.
func Notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// IsClosed reports whether a channel that never carries values is closed.
func IsClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
