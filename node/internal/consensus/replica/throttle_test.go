package replica

import (
	"context"
	"testing"
	"time"

	"github.com/supnode/supnode/test/virtualtime"
)

func TestF3ThrottleRestsOnlyWhileLogGrows(t *testing.T) {
	const step, rest = workSlice / 10, time.Second
	for name, c := range map[string]struct {
		work, growing time.Duration
		cancelled     bool
		want          time.Duration
	}{
		"small state":         {work: workSlice - step, growing: time.Hour},
		"idle log":            {work: 5 * workSlice},
		"growing log":         {work: 5 * workSlice, growing: time.Hour, want: 5 * rest},
		"bulk operation ends": {work: 5 * workSlice, growing: 2 * workSlice, want: 2 * rest},
		"shutdown":            {work: 5 * workSlice, growing: time.Hour, cancelled: true},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.cancelled {
				cancel()
			}
			var index uint64
			limit := newThrottle(rest, func() uint64 { return index })
			began := time.Now()
			for done := time.Duration(0); done < c.work; done += step {
				if done < c.growing {
					index++
				}
				time.Sleep(step)
				limit.yield(ctx)
			}
			if got := time.Since(began) - c.work; got != c.want {
				t.Errorf("%s: rested for %s, want %s", name, got, c.want)
			}
		})
	}
}

func TestPacedDigestPausesAndEqualsDigest(t *testing.T) {
	image, pauses := stateOptions.New().Capture(), 0
	if got, want := image.PacedDigest(func() { pauses++ }), image.Digest(); got != want || pauses == 0 {
		t.Errorf("the digest is %x after %d pauses, want %x and at least one pause", got, pauses, want)
	}
}
