package actor_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
)

func TestCleanupRunsAtEveryEndAndCannotSave(t *testing.T) {
	for how, end := range map[string]func(*rig, actor.Ref){
		"stop":       func(r *rig, w actor.Ref) { r.s.Stop(w.Key(), 1, time.Minute) },
		"lost lease": func(r *rig, _ actor.Ref) { r.s.KillAll("node lease expired") },
		"panic":      func(r *rig, w actor.Ref) { _ = r.within(w, func(*actor.Context) error { panic("a bug") }) },
		"Goexit":     func(r *rig, w actor.Ref) { _ = r.within(w, func(*actor.Context) error { goexit(); return nil }) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, withStore)
			w := r.spawn("w", 1)
			var order []string
			wantErr(t, r.within(w, func(c *actor.Context) error {
				c.Cleanup(func() {
					order = append(order, "first")
					wantErr(t, c.Checkpoint(1), actor.ErrStale)
				})
				c.Cleanup(func() { order = append(order, "second"); panic("the others still run") })
				c.Go(func(ctx context.Context) error {
					<-ctx.Done()
					time.Sleep(time.Millisecond)
					order = append(order, "goroutine")
					return nil
				})
				return nil
			}), nil)
			end(r, w)
			r.exit("w", 1)
			want(t, "the order after a "+how, fmt.Sprint(order), "[goroutine second first]")
		})
	}
}

func TestCleanupRunsAfterAFailedInit(t *testing.T) {
	r, closed := newRig(t), false
	r.registry.Register(actor.New("failing", func(c *actor.Context, _ struct{}) (int, error) {
		c.Cleanup(func() { closed = true })
		return 0, errors.New("no such table")
	}))
	wantErr(t, r.s.Spawn(actor.Spec{Key: key("w"), Incarnation: 1, Behavior: "failing"}), nil)
	r.exit("w", 1)
	want(t, "closed", closed, true)
}

func TestCleanupInterruptsTheGoroutineOfAKilledActor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, connection := newRig(t), make(chan struct{})
		wantErr(t, r.within(r.spawn("w", 1), func(c *actor.Context) error {
			c.Cleanup(func() { close(connection) })
			c.Go(func(context.Context) error { <-connection; return nil })
			return nil
		}), nil)
		r.s.Kill(key("w"), 1)
		r.exit("w", 1)
		want(t, "notifications", fmt.Sprint(r.all()), "[started w 1 ended w 1 killed]")
	})
}

func TestCleanupUnblocksReadersButWaitsForJobs(t *testing.T) {
	for work, start := range map[time.Duration]func(*actor.Context, context.Context){
		300 * time.Millisecond: func(*actor.Context, context.Context) {},
		3 * time.Second:        func(_ *actor.Context, ctx context.Context) { actor.UntilKilled(ctx) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r, connection := newRig(t), make(chan struct{})
			var finished atomic.Bool
			wantErr(t, r.within(r.spawn("w", 1), func(c *actor.Context) error {
				c.Cleanup(func() {
					want(t, fmt.Sprint("work of ", work, " finished before the cleanup"), finished.Load(), true)
					close(connection)
				})
				c.Go(func(context.Context) error { <-connection; return nil })
				c.Go(func(ctx context.Context) error {
					start(c, ctx)
					time.Sleep(work)
					finished.Store(true)
					return nil
				})
				c.Stop(nil)
				return nil
			}), nil)
			want(t, "the exit", r.exit("w", 1).Reason, actor.Normal)
		})
	}
}

func TestJobOfAHandlerDoesNotDelayTheCleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, connection, began := newRig(t), make(chan struct{}), time.Now()
		wantErr(t, r.within(r.spawn("w", 1), func(c *actor.Context) error {
			c.Cleanup(func() { close(connection) })
			c.Go(func(context.Context) error { <-connection; return nil })
			actor.UntilKilled(c)
			c.Stop(nil)
			return nil
		}), nil)
		r.exit("w", 1)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the stop of an actor with a blocked reader took %s, want at most 1s", took)
		}
	})
}

func TestSlowCleanupKeepsTheExitOfAFinishedJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		wantErr(t, r.within(r.spawn("w", 1), func(c *actor.Context) error {
			c.Cleanup(func() { time.Sleep(actor.DefaultTerminate + time.Second) })
			c.Stop(nil)
			return nil
		}), nil)
		want(t, "the exit", r.exit("w", 1).Reason, actor.Normal)
	})
}

func TestKilledActorExitsDespiteASlowCleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, connection := newRig(t), make(chan struct{})
		var closed atomic.Bool
		wantErr(t, r.within(r.spawn("w", 1), func(c *actor.Context) error {
			c.Cleanup(func() { close(connection) })
			c.Cleanup(func() { time.Sleep(time.Second); closed.Store(true) })
			c.Go(func(context.Context) error { <-connection; return nil })
			return nil
		}), nil)
		began := time.Now()
		r.s.KillAll("node lease expired")
		r.exit("w", 1)
		if took := time.Since(began); took > 200*time.Millisecond {
			t.Errorf("the exit took %s, which ends the process of a node that has lost its lease", took)
		}
		r.s.Close()
		want(t, "Close waited for the cleanup", closed.Load(), true)
	})
}
