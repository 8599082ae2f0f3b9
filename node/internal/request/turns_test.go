package request

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

func TestTurnsBoundWritesAndRefuseNone(t *testing.T) {
	const rounds = 4 // of clients for each turn
	for name, c := range map[string]struct {
		work, patience time.Duration
		isPending      bool
		wantRounds     int           // that are worked on
		wantTime       time.Duration // until the last of them begins
	}{
		"a burst":              {time.Millisecond, time.Hour, false, rounds, 3 * time.Millisecond},
		"slow writes":          {time.Minute, time.Hour, false, rounds, 3 * maxWriteTurn},
		"writes that wait":     {time.Minute, time.Hour, true, rounds, 3 * turnCheck},
		"clients that give up": {time.Minute, abandonedTurn / 2, false, 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			turns, began := NewTurns(), time.Now()
			var worked, last atomic.Int64
			var clients sync.WaitGroup
			for i := range rounds * cap(turns.taken) {
				clients.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), c.patience+time.Duration(i))
					defer cancel()
					if done, err := turns.Take(ctx, func() bool { return c.isPending }); err == nil {
						defer done()
						worked.Add(1)
						last.Store(int64(time.Since(began)))
						poll.Sleep(ctx, c.work)
					}
				})
			}
			clients.Wait()
			time.Sleep(maxWriteTurn) // the abandoned turns end
			if got, want := int(worked.Load()), c.wantRounds*cap(turns.taken); got != want || time.Duration(last.Load()) != c.wantTime {
				t.Errorf("%s: %d writes began within %s, want %d within %s", name, got, time.Duration(last.Load()), want, c.wantTime)
			}
		})
	}
}
