//go:build integration

package ondemand

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/bench/report"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

var (
	keys   = flag.Int("keys", 100_000, "number of keys")
	active = flag.Int("active", 1_000, "number of keys that stay active")
)

const servers, creators, samples = 3, 256, 300

type account struct{ Balance int }

// visit returns the balance, and then lets the actor passivate if the argument is true.
var visit = actor.DefineCall[bool, int]("visit")

func behavior() actor.Behavior {
	b := actor.New("account", func(c *actor.Context, _ struct{}) (*account, error) {
		a := &account{}
		c.Restored(a)
		return a, nil
	})
	actor.OnCall(b, visit, func(c *actor.Context, a *account, passivate bool) (int, error) {
		if passivate {
			c.PassivateAfter(time.Millisecond)
		}
		a.Balance++
		return a.Balance, nil
	})
	actor.OnTerminate(b, func(c *actor.Context, a *account, _ actor.Reason) {
		if err := c.Checkpoint(a); err != nil {
			c.Stop(err)
		}
	})
	return b
}

// BenchmarkOnDemand runs three servers in one process, with real disks. It reports the heap that a
// passive key costs each server, and the latency of a call that activates one from the leader
// and from a follower. The bare commit is one small log entry in the same cluster.
func BenchmarkOnDemand(b *testing.B) {
	if *keys < *active+2*samples || *active < 1 {
		b.Fatalf("-active must be positive, and -keys at least %d more", 2*samples)
	}
	c := supnodetest.Start(b, servers, supnodetest.Behaviors(behavior()), supnodetest.Config(func(c *node.Config) {
		c.LeaseTTL, c.EventHistory = 20*time.Second, 1<<20 // the history is bounded, so it is no cost per key
	}))
	ctx, cancel := context.WithTimeout(b.Context(), time.Hour)
	defer cancel()
	n := c.Node(c.Leader())
	h, err := sup.Start(ctx, n, sup.Options{
		Name: "accounts", Strategy: sup.SimpleOneForOne, Selector: sup.RoundRobin,
		ChildTemplate: &sup.ChildSpec{Behavior: "account", ShutdownTimeout: new(sup.Of(time.Minute))},
	})
	if err != nil {
		b.Fatal(err)
	}
	id := func(i int) sup.ChildID { return sup.ChildID(fmt.Sprint("account-", i)) }
	create := func(from, to int, passivate bool) (heap float64) {
		var all sync.WaitGroup
		for first := range creators {
			all.Go(func() {
				for i := from + first; i < to && !b.Failed(); i += creators {
					ref, err := h.GetOrStart(ctx, id(i))
					if err == nil {
						_, err = visit.Call(ctx, ref, passivate)
					}
					if err != nil {
						b.Error(err)
					}
				}
			})
		}
		all.Wait()
		c.Wait("idle keys are passive", func() bool {
			running := 0
			for _, name := range c.Names() {
				running += backend.Of(c.Node(name)).Actors().Stats().Actors
			}
			return running == *active
		})
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	before, began, passive := create(0, *active, false), time.Now(), float64(*keys-*active)
	b.ReportMetric((create(*active, *keys, true)-before)/passive/servers, "B/passive-key")
	b.ReportMetric(passive/time.Since(began).Seconds(), "keys/s")

	seconds := map[string][]float64{}
	activate := func(metric string, from *node.Node, key sup.ChildID) {
		began := time.Now()
		if balance, err := visit.Call(ctx, from.Ref("accounts", key), false); balance != 2 || err != nil {
			b.Fatalf("balance %d, error %v", balance, err)
		}
		seconds[metric] = append(seconds[metric], time.Since(began).Seconds())
		if _, err := h.GetOrStart(ctx, key); err != nil { // a local call can overtake the last commit
			b.Fatal(err)
		}
	}
	follower := c.Node(c.Names()[(slices.Index(c.Names(), c.Leader())+1)%servers])
	for i := range samples { // interleaved, so that noise affects all alike
		began := time.Now()
		if err := n.PutCheckpoint(ctx, n.Ref("accounts", id(0)), []byte("{}")); err != nil {
			b.Fatal(err)
		}
		seconds["commit"] = append(seconds["commit"], time.Since(began).Seconds())
		activate("leader", n, id(*active+2*i))
		activate("follower", follower, id(*active+2*i+1))
	}
	for name, all := range seconds {
		b.ReportMetric(1000*report.Summarize(all).Median, name+"-p50-ms")
		b.ReportMetric(1000*report.Summarize(all).P99, name+"-p99-ms")
	}
	b.ReportMetric(0, "ns/op")
}
