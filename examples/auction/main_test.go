package main

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

func TestAlarmClosesLotAfterRestart(t *testing.T) {
	var announced Result
	a, until := actortest.Start(t, lotBehavior(func(_ string, r Result) { announced = r })), time.Now().Add(time.Hour)
	actortest.Call(a, Open, until)
	actortest.Call(a, Place, Bid{"alice", 10})
	if a = a.Restart(); !a.Alarms()["close"].Equal(until) {
		t.Fatalf("alarms: %v", a.Alarms())
	}
	a.FireAlarm("close")
	if want := (Result{Bid{"alice", 10}, true}); announced != want || len(a.Alarms()) > 0 {
		t.Errorf("announced %v, want %v; alarms left: %v", announced, want, a.Alarms())
	}
}

// earlierBuild is the behavior before its state had a version.
func earlierBuild(announce func(string, Result)) actor.Behavior {
	b := actor.New("lot", func(c *actor.Context, _ struct{}) (*Result, error) {
		r := &Result{}
		c.Restored(r)
		c.PassivateAfter(100 * time.Millisecond)
		return r, nil
	})
	actor.OnCall(b, Open, func(c *actor.Context, r *Result, until time.Time) (struct{}, error) {
		return struct{}{}, save(c, r, actor.SetAlarm("close", until, closeLot.With(struct{}{})))
	})
	actor.OnCall(b, Place, func(c *actor.Context, r *Result, bid Bid) (bool, error) {
		if r.Closed || bid.Euros <= r.Best.Euros {
			return bid == r.Best, nil
		}
		r.Best = bid
		return true, save(c, r)
	})
	actor.OnCast(b, closeLot, func(c *actor.Context, r *Result, _ struct{}) error {
		r.Closed = true
		err := c.Checkpoint(r)
		if err == nil {
			announce(c.Self().Key().Child, *r)
		}
		return err
	})
	return b
}

func TestAuctionsCloseThroughKillsAndUpgrade(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a cluster several times")
	}
	var announced sync.Map
	announce := func(lot string, r Result) {
		if first, _ := announced.LoadOrStore(lot, r); first != r {
			t.Errorf("%s closed with %v and with %v", lot, first, r)
		}
	}
	c := supnodetest.Start(t, 3, supnodetest.Behaviors(earlierBuild(announce)))
	h, err := supervisor.Ensure(t.Context(), c.Client(), lots)
	if err != nil {
		t.Fatal(err)
	}
	const count = 6
	forEachLot := func(what string, f func(ctx context.Context, lot actor.Ref, i int) error) {
		for i := range count {
			c.Wait(what, func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				lot, err := h.GetOrStart(ctx, supervisor.ChildID(fmt.Sprint("lot-", i)))
				return err == nil && f(ctx, lot, i) == nil
			})
		}
	}
	closeIn := func(d time.Duration) {
		forEachLot("the alarm is set", func(ctx context.Context, lot actor.Ref, _ int) error {
			_, err := Open.Call(ctx, lot, time.Now().Add(d))
			return err
		})
	}
	round := 0
	best := func(i int) Bid { return Bid{fmt.Sprint("bidder-", round), 10*round + i} }
	bid := func() {
		forEachLot("the last bid still leads", func(ctx context.Context, lot actor.Ref, i int) error {
			leads, err := Place.Call(ctx, lot, Bid{"cheapskate", best(i).Euros})
			if leads && round > 0 {
				t.Fatalf("lot %d has lost the bid of round %d", i, round)
			}
			return err
		})
		round++
		forEachLot("a bid is placed", func(ctx context.Context, lot actor.Ref, i int) error {
			_, err := Place.Call(ctx, lot, best(i))
			return err
		})
	}

	closeIn(time.Hour)
	bid()
	killed := c.Leader()
	c.Kill(killed)
	bid()
	c.Join(killed)
	for _, name := range c.Names() {
		if err := c.Node(name).Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.Change(name, func(cfg *node.Config) {
			cfg.Behaviors = actor.NewRegistry()
			cfg.Behaviors.Register(lotBehavior(announce))
		})
		c.Join(name)
		bid()
	}
	closeIn(2 * time.Second)
	c.Wait("a lot is passive", func() bool {
		lot, _ := h.Child(t.Context(), "lot-0")
		return lot.Status == supervisor.StatusPassive
	})
	for _, name := range c.Names() {
		c.Kill(name)
	}
	c.Join(c.Names()...)
	for i := range count { // no message is sent, so only alarms can close the lots
		var got any
		c.Wait("the lot closes", func() (closed bool) {
			got, closed = announced.Load(fmt.Sprint("lot-", i))
			return closed
		})
		if want := (Result{best(i), true}); got != want {
			t.Errorf("lot %d: got %v, want %v", i, got, want)
		}
	}
}
