package poll

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestLoopsKeepTheirPeriodUntilCanceled(t *testing.T) {
	for want, loop := range map[string]func(context.Context, time.Duration) func(func() bool){"[3s 6s]": Tick, "[0s 3s 6s]": Every} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
			defer cancel()
			var got []time.Duration
			began := time.Now()
			for range loop(ctx, 3*time.Second) {
				got = append(got, time.Since(began))
				time.Sleep(time.Second) // the work must not delay the next round
			}
			if fmt.Sprint(got) != want {
				t.Errorf("the loop ran at %v, want %s", got, want)
			}
		})
	}
}

func TestLoopsThatBeginApartShareTheirTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		time.Sleep(130 * time.Millisecond)
		Next(t.Context(), 500*time.Millisecond)
		got := []time.Duration{time.Since(began)}
		for range Tick(t.Context(), time.Second) {
			if got = append(got, time.Since(began)); len(got) == 2 {
				time.Sleep(2300 * time.Millisecond) // a slow round
			} else if len(got) == 4 {
				break
			}
		}
		if want := "[500ms 1s 3.3s 4s]"; fmt.Sprint(got) != want {
			t.Errorf("the loops ran at %v, want %s", got, want)
		}
	})
}

func TestSleepThatIsOverStillSeesCancellation(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	if !Sleep(ctx, 0) {
		t.Fatal("Sleep failed before the cancellation")
	}
	cancel()
	for range 100 {
		if Sleep(ctx, -time.Second) {
			t.Fatal("Sleep succeeded after the cancellation")
		}
	}
}

func TestTicksCountFromTheStartOfTheProcess(t *testing.T) {
	if got := NextTick(origin.Add(1300*time.Millisecond), time.Second).Sub(origin); got != 2*time.Second {
		t.Errorf("the tick is %s after the start, want 2s", got)
	}
}
