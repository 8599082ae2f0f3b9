package agent

import (
	"context"
	"runtime"
	"sync"
	"testing"

	"github.com/supnode/supnode/internal/host/clock"
)

// In a busy program, the fence budget can end before a canceled actor has had its turn. The test is not parallel,
// because it counts the turns of one processor.
func TestLocalNodeYieldsToItsActorsBeforeItExits(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for name, c := range map[string]struct {
		deadline Instant
		turns    int
		exits    bool
	}{
		"a late actor of a local node":  {endless, 2, false},
		"a stuck actor of a local node": {endless, 100 * turnsToStop, true},
		"a late actor in a cluster":     {0, turnsToStop / 2, true},
	} {
		exited := false
		g := newGate(clock.NewTimed(), func(Event) {}, func(string) { exited = true })
		g.setLease(Lease{Session: session(1), Deadline: c.deadline})
		var actor incarnationID
		g.children[actor] = false
		g.finish(0)
		g.fence()
		g.exitAt = 0 // the fence budget is used up

		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			for range c.turns {
				runtime.Gosched()
			}
			g.ended(actor.key, actor.inc)
			cancel()
		})
		g.run(ctx)
		running.Wait()
		if exited != c.exits {
			t.Errorf("%s: exited is %t", name, exited)
		}
	}
}
