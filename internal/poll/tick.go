package poll

import (
	"context"
	"time"
)

// Waking up costs an idle process more than its periodic work does. All loops therefore count their periods
// from one origin, so that loops whose periods divide each other share their wake-ups. The origin is the start
// of the process; with the wall clock, all nodes would call the leader at the same instant.
var origin = time.Now()

// NextTick returns the first tick of a period after t.
func NextTick(t time.Time, period time.Duration) time.Time {
	elapsed := t.Sub(origin)
	if elapsed < 0 { // the virtual time of testing/synctest, which must have the same ticks in every run
		elapsed = time.Duration(t.UnixNano())
	}
	return t.Add(period - elapsed%period)
}

// Next waits for the next tick of a period, and returns false if ctx is done first. The wait can be very short,
// so a backoff needs Sleep instead.
func Next(ctx context.Context, period time.Duration) bool {
	return Sleep(ctx, time.Until(NextTick(time.Now(), period)))
}

// Tick yields at the ticks of a period until ctx is done. As with a time.Ticker, a loop that has missed some
// ticks continues at once.
func Tick(ctx context.Context, period time.Duration) func(yield func() bool) {
	return ticks(ctx, period, false)
}

// Every is like Tick, but also yields at once.
func Every(ctx context.Context, period time.Duration) func(yield func() bool) {
	return ticks(ctx, period, true)
}

func ticks(ctx context.Context, period time.Duration, atOnce bool) func(yield func() bool) {
	return func(yield func() bool) {
		next := NextTick(time.Now().Add(period/10), period) // some loops compare a round with the previous one
		for due := atOnce; !due || yield(); due = true {
			if !Sleep(ctx, time.Until(next)) {
				return
			}
			next = NextTick(time.Now(), period)
		}
	}
}
