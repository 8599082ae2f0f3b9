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
