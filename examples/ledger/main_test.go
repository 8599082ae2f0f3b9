//go:build integration

package main

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/supnodetest"
)

func TestBalancesSurviveNodeKillsAndDrains(t *testing.T) {
	if testing.Short() {
		t.Skip("kills nodes")
	}
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(accountBehavior(50*time.Millisecond), auditorBehavior()))
		cl := c.Client()
		ctx, cancel := context.WithTimeout(t.Context(), 3*supnodetest.Patience)
		defer cancel()
		var transfers atomic.Int64
		var stop atomic.Bool
		result := make(chan error, 1)
		go func() {
			_, err := demo(ctx, cl, func() bool { transfers.Add(1); return !stop.Load() })
			result <- err
		}()
		progress := func() {
			target := transfers.Load() + 10
			c.Wait("ten more transfers", func() bool { return transfers.Load() >= target || len(result) > 0 })
		}
		for _, name := range c.Names() { // including the leader and the client's node
			progress()
			c.Kill(name)
			progress()
			c.Join(name)
		}
		if info, err := cl.Drain(ctx, "n2"); err != nil || info.ChildCount != 0 {
			t.Errorf("drain: %+v, %v", info, err)
		}
		progress()
		stop.Store(true)
		if err := <-result; err != nil {
			t.Fatal(err)
		}
	})
}
