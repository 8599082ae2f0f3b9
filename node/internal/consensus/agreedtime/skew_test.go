package agreedtime

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
)

func TestOnlyALastingSkewIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const down = time.Duration(1)
		var skew atomic.Int64
		s := &Sampler{
			Clock:  clock.NewTimed(),
			Voters: func() []sup.NodeName { return []sup.NodeName{"n1", "n2", "n3"} },
			Read: func(_ context.Context, n sup.NodeName) int64 {
				switch {
				case n != "n3":
					return time.Now().UnixNano()
				case skew.Load() == int64(down):
					return 0
				}
				return time.Now().UnixNano() + skew.Load()
			},
		}
		go s.Run(t.Context(), func(leader.TimeAgreed) {})
		const behind = "[its clock is 1m1s behind the time on which the servers agree]"
		for i, step := range []struct {
			skew, lasts time.Duration
			want        string
		}{
			{59 * time.Second, 3 * time.Minute, "[]"},
			{time.Hour, 50 * time.Second, "[]"},
			{0, 10 * time.Second, "[]"},
			{-61 * time.Second, 50 * time.Second, "[]"},
			{-61 * time.Second, 20 * time.Second, behind},
			{down, 10 * time.Second, behind},
			{down, time.Minute, "[]"},
			{time.Hour, 10 * time.Second, "[]"},
			{time.Hour, time.Minute, "[its clock is 1h0m0s ahead of the time on which the servers agree]"},
			{0, 10 * time.Second, "[]"},
		} {
			skew.Store(int64(step.skew))
			time.Sleep(step.lasts + time.Millisecond)
			if got := fmt.Sprint(s.Skews()); got != step.want {
				t.Errorf("step %d: Skews() = %s, want %s", i, got, step.want)
			}
		}
	})
}
