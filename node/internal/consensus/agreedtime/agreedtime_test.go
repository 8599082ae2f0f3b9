package agreedtime

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
)

func TestMajorityOutvotesAWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down atomic.Bool
		s := &Sampler{
			Clock:  clock.NewTimed(),
			Voters: func() []sup.NodeName { return []sup.NodeName{"wrong", "n2", "n3", "n4", "slow"} },
			Read: func(ctx context.Context, n sup.NodeName) int64 {
				switch {
				case n == "wrong":
					return time.Now().AddDate(1, 0, 0).UnixNano()
				case n == "slow", n == "n4" && down.Load():
					select {
					case <-time.After(time.Second):
					case <-ctx.Done():
					}
					return 0
				}
				return time.Now().UnixNano()
			},
		}
		go s.Run(t.Context(), func(leader.TimeAgreed) {})
		check := func(after time.Duration, problem string) {
			t.Helper()
			time.Sleep(after)
			now, agreed := s.Now()
			if !now.Equal(time.Now()) || agreed != (problem == "") || !strings.Contains(s.Problem(), problem) {
				t.Errorf("Now() = %v, %t; Problem() = %q, want %q", now, agreed, s.Problem(), problem)
			}
		}
		check(time.Millisecond, "") // without waiting for the slow server
		down.Store(true)
		check(50*time.Second, "")
		check(20*time.Second, "n4: no answer")
		down.Store(false)
		check(3*time.Second, "")
	})
}
