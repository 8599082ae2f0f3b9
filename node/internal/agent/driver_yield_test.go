package agent

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/supnode/supnode/internal/lease"
)

// goroutineRunner starts a goroutine for each child, as the runner of actors does.
type goroutineRunner struct {
	testRunner
	waiting, mostWaiting atomic.Int32
}

func (r *goroutineRunner) Spawn(Spawn) {
	r.mostWaiting.Store(max(r.mostWaiting.Load(), r.waiting.Add(1)))
	go r.waiting.Add(-1)
}

// Raft's goroutines and the renewals must not queue behind the goroutines of a whole frame.
func TestF2LoopYieldsWithinLargeFrame(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	bubble(t, func(t *testing.T, b *bench) {
		runner := new(goroutineRunner)
		b.Use(runner, "actor")
		b.run()
		defer b.end(t)
		spawns := make([]lease.Spawn, 16*maxOrders)
		for i := range spawns {
			spawns[i] = lease.Spawn{Session: b.leader.session(), Key: key(fmt.Sprint("c", i)), Inc: inc(1), Behavior: "actor"}
		}
		b.leader.last().in <- lease.ToAgent{Spawns: spawns}
		synctest.Wait()
		if most := int(runner.mostWaiting.Load()); most == 0 || most == len(spawns) {
			t.Errorf("%d of %d goroutines were waiting at once", most, len(spawns))
		}
	})
}
