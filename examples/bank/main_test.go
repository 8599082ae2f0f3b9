//go:build integration

package main

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor/actortest"
	"github.com/supnode/supnode/supnodetest"
)

func TestPaymentSendsCredit(t *testing.T) {
	a := actortest.Resume(t, accounts, account{Cents: 100})
	if left, err := actortest.Call(a, Pay, Payment{"bob", 30}); left != 70 || err != nil {
		t.Fatalf("%d cents are left: %v", left, err)
	}
	if sent := a.Sent(); len(sent) != 1 || !sent[0].Durable || sent[0].To.Key().Child != "bob" || sent[0].Value != 30 {
		t.Errorf("sent %+v", sent)
	}
}

func TestCreditIsSaved(t *testing.T) {
	a := actortest.Resume(t, accounts, account{Cents: 100})
	var saved account
	if err := actortest.Deliver(a, credit, 30); err != nil || !a.Kept(&saved) || saved.Cents != 130 {
		t.Errorf("saved %+v: %v", saved, err)
	}
	a.Stop()
	if actortest.Deliver(a, credit, 30) == nil {
		t.Error("a stopped account took a credit")
	}
}

func TestTotalSurvivesNodeKills(t *testing.T) {
	if testing.Short() {
		t.Skip("kills nodes")
	}
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(newAccounts(20*time.Millisecond)))
		cl := c.Client()
		ctx, cancel := context.WithTimeout(t.Context(), 3*supnodetest.Patience)
		defer cancel()
		if err := open(ctx, cl); err != nil {
			t.Fatal(err)
		}
		var paid atomic.Int64
		var stop atomic.Bool
		var payers sync.WaitGroup
		for range 4 {
			payers.Go(func() {
				for !stop.Load() && ctx.Err() == nil {
					if payAtRandom(ctx, cl) == nil {
						paid.Add(1)
					}
				}
			})
		}
		progress := func() {
			target := paid.Load() + 30
			c.Wait("30 more payments", func() bool { return paid.Load() >= target })
		}
		for _, name := range c.Names() { // including the leader
			progress()
			c.Kill(name)
			progress()
			c.Join(name)
		}
		stop.Store(true)
		payers.Wait()
		if got, err := total(ctx, cl); got != 1000*len(customers) || err != nil {
			t.Errorf("the total is %d cents after %d payments: %v", got, paid.Load(), err)
		}
	})
}
