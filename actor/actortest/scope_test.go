package actortest_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
	"github.com/supnode/supnode/supervisor"
)

func TestSubscriptionsEndWithIncarnation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var called, followed int
		a := actortest.Start(t, actor.New("subscriber", func(c *actor.Context, _ struct{}) (int, error) {
			c.Cluster().OnLifecycleEvent(func(supervisor.Event) { called++ })
			go c.Cluster().Follow(context.Background(), 0, func(supervisor.Event) error { followed++; return nil })
			return 0, nil
		}))
		for range 2 {
			a.Cluster().Emit(supervisor.Event{})
			synctest.Wait()
			a.Stop()
		}
		if called != 1 || followed != 1 {
			t.Errorf("callbacks ran %d and %d times, want once each", called, followed)
		}
	})
}

func TestCastsToSelfDuringInit(t *testing.T) {
	load, sum := actor.DefineCast[int]("load"), 0
	b := actor.New("loader", func(c *actor.Context, _ struct{}) (int, error) {
		sent := make(chan error)
		c.Go(func(ctx context.Context) error { sent <- load.Cast(ctx, c.Self(), 1); return nil })
		if err := <-sent; err != nil {
			return 0, err
		}
		return 0, load.Cast(c, c.Self(), 2)
	})
	actor.OnCast(b, load, func(_ *actor.Context, _, n int) error { sum = 10*sum + n; return nil })
	if actortest.Start(t, b).Stop(); sum != 12 {
		t.Errorf("handled %d, want 12", sum)
	}
}
