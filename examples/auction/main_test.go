//go:build integration

package main

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor/actortest"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

func TestAlarmClosesLotAfterRestart(t *testing.T) { synctest.Test(t, closeLotAfterRestart) }

func closeLotAfterRestart(t *testing.T) {
	var announced Result
	a, until := actortest.Start(t, newLots(func(_ string, r Result) { announced = r })), time.Now().Add(time.Hour)
	actortest.Call(a, Open, until)
	actortest.Call(a, Place, Bid{"alice", 10})
	if a = a.Restart(); !a.Alarms()["close"].Equal(until) {
		t.Fatalf("alarms: %v", a.Alarms())
	}
	if saved := (lot{}); !a.Kept(&saved) || saved.Cents != 1000 {
		t.Errorf("the checkpoint is %+v", saved)
	}
	a.FireAlarm("close")
	synctest.Wait()
	if want := (Result{Bid{"alice", 10}, true}); announced != want || len(a.Alarms()) > 0 {
		t.Errorf("announced %v, want %v; alarms left: %v", announced, want, a.Alarms())
	}
}

func TestAlarmClosesLotAfterClusterRestart(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a cluster")
	}
	supnodetest.VirtualTime(t, func(t *testing.T) {
		var announced atomic.Value
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(newLots(func(_ string, r Result) { announced.Store(r) })))
		ctx, cancel := context.WithTimeout(t.Context(), supnodetest.Patience)
		defer cancel()
		h, err := lots.Ensure(ctx, c.Client())
		if err != nil {
			t.Fatal(err)
		}
		c.Wait("the lot has a bid and closes soon", func() bool {
			lot, err := h.GetOrStart(ctx, "vase")
			if err == nil {
				_, err = Place.Call(ctx, lot, Bid{"alice", 10})
			}
			if err == nil {
				_, err = Open.Call(ctx, lot, time.Now().Add(time.Second))
			}
			return err == nil
		})
		c.Wait("the lot is passive", func() bool {
			lot, _ := h.Child(ctx, "vase")
			return lot.Status == supervisor.StatusPassive
		})
		for _, name := range c.Names() {
			c.Kill(name)
		}
		c.Join(c.Names()...)
		c.Wait("the alarm closes the lot", func() bool { return announced.Load() == Result{Bid{"alice", 10}, true} })
	})
}
