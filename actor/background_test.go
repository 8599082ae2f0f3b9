package actor_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/test/machine"
)

func TestBackgroundFailureCrashesTheActor(t *testing.T) {
	for name, x := range map[string]struct {
		f      func(context.Context) error
		reason actor.Reason
		detail string
	}{
		"a panic":  {func(context.Context) error { panic("boom") }, actor.Error, "panic in Context.Go: boom\ngithub.com/supnode/supnode/actor_test."},
		"an error": {func(context.Context) error { return errors.New("no such table") }, actor.Error, "no such table"},
		"Goexit":   {func(context.Context) error { goexit(); return nil }, actor.Error, "actor called runtime.Goexit"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			w := r.spawn("w", 1)
			if _, err := r.run(w, func(c *actor.Context, _ *state) (int, error) { c.Go(x.f); return 0, nil }); err != nil {
				t.Fatal(err)
			}
			e := r.exit("w", 1)
			want(t, "reason", e.Reason, x.reason)
			if !strings.HasPrefix(e.Detail, x.detail) {
				t.Errorf("detail %q", e.Detail)
			}
		})
	}
}

// Background work is canceled when the actor stops. Terminate does not wait for it, but the exit
// does.
func TestExitWaitsForBackgroundWork(t *testing.T) {
	r := newRig(t)
	w := r.spawn("w", 1)
	stopped, done := make(chan struct{}), make(chan struct{})
	if _, err := r.run(w, func(c *actor.Context, _ *state) (int, error) {
		c.Go(func(ctx context.Context) error {
			<-ctx.Done()
			close(stopped)
			<-done
			return ctx.Err()
		})
		return 0, nil
	}); err != nil {
		t.Fatal(err)
	}
	r.s.Stop(key("w"), 1, -1)
	<-stopped
	want(t, "Terminate", <-r.ends, actor.Shutdown)
	if r.has("ended w 1 shutdown") {
		t.Error("the exit was reported while background work was running")
	}
	close(done)
	want(t, "reason", r.exit("w", 1).Reason, actor.Shutdown)
}

// Background work that ignores a kill is reported as hanging (S14), even if no handler is running.
func TestRule_S14_HungBackgroundWorkIsReported(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	r := newRig(t)
	w := r.spawn("w", 1)
	done := make(chan struct{})
	if _, err := r.run(w, func(c *actor.Context, _ *state) (int, error) {
		c.Go(func(context.Context) error { <-done; return nil })
		return 0, nil
	}); err != nil {
		t.Fatal(err)
	}
	r.s.Kill(key("w"), 1)
	r.wait("hanging w 1")
	close(done)
	want(t, "reason", r.exit("w", 1).Reason, actor.Killed)
}

// Background work can call its own actor without a deadlock, and can use unbound refs.
func TestCallsFromBackgroundWork(t *testing.T) {
	r := newRig(t)
	w := r.spawn("w", 1)
	answers := make(chan string, 1)
	if _, err := r.run(w, func(c *actor.Context, _ *state) (int, error) {
		c.Go(func(ctx context.Context) error {
			n, err := add.Call(ctx, actor.RefTo("s", "w"), 5)
			answers <- fmt.Sprint(n, err, actor.From(ctx).Incarnation())
			return nil
		})
		return 0, nil
	}); err != nil {
		t.Fatal(err)
	}
	want(t, "answer", <-answers, "5 <nil> 1")
}

func TestTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		w := r.spawn("w", 1)
		in := func(f func(c *actor.Context)) {
			t.Helper()
			if _, err := r.run(w, func(c *actor.Context, _ *state) (int, error) { f(c); return 0, nil }); err != nil {
				t.Fatal(err)
			}
		}
		noted := func(n int) {
			t.Helper()
			synctest.Wait()
			got, err := r.run(w, func(_ *actor.Context, s *state) (int, error) { return s.n, nil })
			if err != nil || got != n {
				t.Errorf("it has noted %d (%v), want %d", got, err, n)
			}
		}
		var cancel, never func()
		in(func(c *actor.Context) {
			c.After(time.Second, note.With(1))
			never = c.After(time.Minute, note.With(9))
			cancel = c.Every(3*time.Second, note.With(2))
		})
		time.Sleep(time.Second)
		noted(1)
		time.Sleep(5 * time.Second)
		noted(122)
		never()
		if err := tell.Cast(t.Context(), w, doing{func(*actor.Context, *state) (int, error) {
			time.Sleep(time.Hour + 1500*time.Millisecond)
			return 0, nil
		}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour + 2*time.Second)
		noted(1222) // ticks coalesce behind a slow handler
		time.Sleep(2 * time.Second)
		noted(12222)
		cancel()
		time.Sleep(time.Minute)
		noted(12222)
		in(func(c *actor.Context) { c.Every(time.Second, note.With(3)) })
		r.s.Stop(key("w"), 1, -1)
		r.exit("w", 1)
		w = r.spawn("w", 2)
		time.Sleep(time.Minute)
		noted(0) // canceled with their incarnation
		r.s.Close()
	})
}

func TestDueTimerPrecedesLaterMessages(t *testing.T) {
	r := newRig(t)
	w := r.spawn("w", 1)
	if _, err := r.run(w, func(c *actor.Context, _ *state) (int, error) {
		c.After(0, note.With(1))
		return 0, note.Cast(c, w, 2)
	}); err != nil {
		t.Fatal(err)
	}
	n, err := r.run(w, func(_ *actor.Context, s *state) (int, error) { return s.n, nil })
	want(t, "noted", fmt.Sprint(n, err), "12 <nil>")
}

func TestMonitors(t *testing.T) {
	r := newRig(t, func(o *actor.Options) {
		o.Monitor = func(child actor.Ref, tell func(actor.Exit)) func() {
			tell(actor.Exit{Key: child.Key(), Incarnation: child.Incarnation(), Reason: actor.NodeDown})
			return func() {}
		}
	})
	downs := make(chan actor.Exit, 10)
	b := actor.New("watcher", func(c *actor.Context, _ struct{}) (struct{}, error) { return struct{}{}, nil })
	actor.OnCast(b, actor.Down, func(_ *actor.Context, _ struct{}, e actor.Exit) error { downs <- e; return nil })
	actor.OnCall(b, do, func(c *actor.Context, _ struct{}, d doing) (int, error) { return d.fn(c, nil) })
	r.registry.Register(b)
	if err := r.s.Spawn(actor.Spec{Key: key("watcher"), Incarnation: 1, Behavior: "watcher"}); err != nil {
		t.Fatal(err)
	}
	r.wait("started watcher 1")
	watcher, w := r.s.Ref("s", "watcher"), r.spawn("w", 7)
	var cancel func()
	if _, err := r.run(watcher, func(c *actor.Context, _ *state) (int, error) {
		c.Monitor(w)
		c.Monitor(w.PinnedTo(7))
		cancel = c.Monitor(w)
		return 0, nil
	}); err != nil {
		t.Fatal(err)
	}
	cancel()
	r.s.Kill(key("w"), 7)
	for range 2 {
		e := <-downs
		want(t, "down", e, actor.Exit{Key: key("w"), Incarnation: 7, Reason: actor.Killed, Detail: "killed"})
	}
	if _, err := r.run(watcher, func(c *actor.Context, _ *state) (int, error) { c.Monitor(w.PinnedTo(7)); return 0, nil }); err != nil {
		t.Fatal(err)
	}
	want(t, "one that is elsewhere", <-downs, actor.Exit{Key: key("w"), Incarnation: 7, Reason: actor.NodeDown})
	if n := len(downs); n > 0 {
		t.Errorf("%d more", n)
	}
}

func TestLaterAnswers(t *testing.T) {
	r := newRig(t)
	w := r.spawn("w", 1)
	answers := make(chan func(int, error), 1)
	call := func(then func(n int, err error)) {
		go func() {
			n, err := r.run(w, func(c *actor.Context, _ *state) (int, error) {
				answers <- actor.Later[int](c)
				return 1, nil
			})
			then(n, err)
		}()
	}
	got := make(chan string, 1)
	call(func(n int, err error) { got <- fmt.Sprint(n, err) })
	answer := <-answers
	if n, err := add.Call(r.bounded(), w, 2); n != 2 || err != nil { // the actor keeps handling messages
		t.Fatalf("add.Call(2) while an answer is pending = %d, %v; want 2", n, err)
	}
	answer(5, nil)
	answer(6, nil)
	want(t, "answer", <-got, "5 <nil>")
	call(func(_ int, err error) { got <- fmt.Sprint(errors.Is(err, actor.ErrOutcomeUnknown)) })
	<-answers
	r.s.Kill(key("w"), 1)
	want(t, "the end of the incarnation is told", <-got, "true")
	answer(7, nil)

	r.exit("w", 1)
	w = r.spawn("w", 2)
	if err := tell.Cast(r.bounded(), w, doing{func(c *actor.Context, _ *state) (int, error) { actor.Later[int](c); return 0, nil }}); err != nil {
		t.Fatal(err)
	}
	if e := r.exit("w", 2); !strings.Contains(e.Detail, "Later must be called from a call handler") {
		t.Errorf(`after Later in a cast handler, the exit is %+v, want "Later must be called from a call handler"`, e)
	}
}

func TestFuncBehavior(t *testing.T) {
	r := newRig(t)
	type args struct{ Fail, Wait bool }
	r.registry.Register(actor.Func("job", func(ctx context.Context, a args) error {
		if a.Wait {
			<-ctx.Done()
			return ctx.Err()
		}
		if a.Fail {
			return fmt.Errorf("%s failed", actor.From(ctx).Self())
		}
		return nil
	}))
	run := func(inc int, a args) {
		t.Helper()
		sp := r.spec("job", inc, a)
		sp.Behavior = "job"
		if err := r.s.Spawn(sp); err != nil {
			t.Fatal(err)
		}
		r.wait(fmt.Sprintf("started job %d", inc))
	}
	run(1, args{})
	want(t, "a return", r.exit("job", 1).Reason, actor.Normal)
	run(2, args{Fail: true})
	want(t, "an error", r.exit("job", 2).Detail, "s/job failed")
	run(3, args{Wait: true})
	r.s.Stop(key("job"), 3, -1)
	want(t, "a stop", r.exit("job", 3).Reason, actor.Shutdown)
}
