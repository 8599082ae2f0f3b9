package supnodetest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

// Each of these benchmarks should cost at most twice as much for each operation at ten times the size.

var ping = actor.DefineCall[int, int]("cost.ping")

// keyedCluster starts the supervisor "keys", and returns a follower. A key whose argument is true stays in its init.
func keyedCluster(b *testing.B) (*node.Node, *supervisor.Handle, supervisor.Options) {
	key := actor.New("key", func(c *actor.Context, hangs bool) (int, error) {
		if hangs {
			<-c.Done()
		}
		return 0, nil
	})
	actor.OnCall(key, ping, func(*actor.Context, int, int) (int, error) { return 0, nil })
	longLease := supnodetest.Config(func(c *node.Config) { c.LeaseTTL = 10 * time.Second })
	c := supnodetest.Start(b, 3, longLease, supnodetest.Behaviors(key))
	n := c.Node(c.Follower())
	o := supervisor.Options{
		Name: "keys", Strategy: supervisor.SimpleOneForOne,
		ChildTemplate: &supervisor.ChildSpec{Behavior: "key", InitTimeout: new(supervisor.Of(time.Hour))},
	}
	h, err := supervisor.Ensure(b.Context(), n, o)
	if err != nil {
		b.Fatal(err)
	}
	return n, h, o
}

// burst creates keys concurrently, each with a call.
func burst(b *testing.B, n *node.Node, prefix string, count int) {
	ctx, cancel := context.WithTimeout(b.Context(), supnodetest.Patience)
	defer cancel()
	var callers sync.WaitGroup
	for i := range count {
		callers.Go(func() {
			if _, err := ping.Call(ctx, n.Ref("keys", supervisor.ChildID(fmt.Sprint(prefix, i))).OrStart(), 0); err != nil {
				b.Error(err)
			}
		})
	}
	callers.Wait()
}

func forSizes(b *testing.B, small int, run func(b *testing.B, size int)) {
	for _, size := range []int{small, 10 * small} {
		b.Run(fmt.Sprint(size), func(b *testing.B) { run(b, size) })
	}
}

func BenchmarkFindIsRunningAndEnsure(b *testing.B) {
	forSizes(b, 1000, func(b *testing.B, keys int) {
		n, h, o := keyedCluster(b)
		burst(b, n, "k", keys)
		for b.Loop() {
			_, notFound := supervisor.Find(b.Context(), n, o.Name)
			running, _ := h.IsRunning(b.Context())
			if _, err := supervisor.Ensure(b.Context(), n, o); err != nil || notFound != nil || !running {
				b.Fatal(err, notFound, running)
			}
		}
	})
}

func BenchmarkBurstOfOrStart(b *testing.B) {
	forSizes(b, 400, func(b *testing.B, keys int) {
		n, _, _ := keyedCluster(b)
		for round := 0; b.Loop(); round++ {
			burst(b, n, fmt.Sprint("k", round, "-"), keys)
		}
		b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*keys), "µs/key")
	})
}

func BenchmarkStartBesideWaitingCalls(b *testing.B) {
	forSizes(b, 100, func(b *testing.B, calls int) {
		n, h, _ := keyedCluster(b)
		ctx, cancel := context.WithTimeout(b.Context(), time.Hour)
		var waiting sync.WaitGroup
		defer waiting.Wait()
		defer cancel()
		waiting.Go(func() { _, _ = h.GetOrStart(ctx, "slow", true) }) // it ends with ctx
		for _, err := h.Child(ctx, "slow"); err != nil; _, err = h.Child(ctx, "slow") {
			time.Sleep(time.Millisecond)
		}
		for range calls {
			waiting.Go(func() { _, _ = ping.Call(ctx, n.Ref("keys", "slow"), 0) })
		}
		for i := 0; b.Loop(); i++ {
			if _, err := h.GetOrStart(ctx, supervisor.ChildID(fmt.Sprint("k", i))); err != nil {
				b.Fatal(err)
			}
		}
	})
}
