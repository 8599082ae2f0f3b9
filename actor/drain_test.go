package actor_test

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/test/machine"
)

// cast queues f as a message.
func (r *rig) cast(to actor.Ref, f func(*actor.Context) error) {
	r.t.Helper()
	if err := tell.Cast(r.t.Context(), to, doing{func(c *actor.Context, _ *state) (int, error) { return 0, f(c) }}); err != nil {
		r.t.Fatal(err)
	}
}

// withStore accepts checkpoints as long as their context is live.
func withStore(o *actor.Options) {
	o.Keep = func(ctx context.Context, _ actor.Key, _ actor.Incarnation, _ uint64, _ []byte) error {
		return ctx.Err()
	}
}

// A graceful stop first handles the accepted messages (S62).
func TestStopDrainsMailboxAndLeavesTimeForTerminate(t *testing.T) {
	for timeout, handled := range map[time.Duration]int{time.Minute: 100, -1: 100, 4 * time.Second: 42} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			w, sink := r.spawn("w", 1), r.spawn("sink", 1)
			for range 100 {
				r.cast(w, func(c *actor.Context) error {
					time.Sleep(70 * time.Millisecond)
					add.Call(c, sink, 1)
					return nil
				})
			}
			synctest.Wait()
			r.s.Stop(key("w"), 1, timeout)
			wantErr(t, note.Cast(t.Context(), w, 1), actor.ErrGone)
			want(t, "exit", r.exit("w", 1).Reason, actor.Shutdown)
			want(t, "Terminate", <-r.ends, actor.Shutdown)
			n, _ := add.Call(t.Context(), sink, 0)
			want(t, "calls made during the drain", n, handled)
		})
	}
}

func TestHandlerThatWatchesStoppingLetsTheDrainContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, withStore)
		w, followedUp := r.spawn("w", 1), false
		r.cast(w, func(c *actor.Context) error {
			c.Go(func(ctx context.Context) error {
				<-ctx.Done()
				wantErr(t, c.Checkpoint(2), nil)
				return nil
			})
			<-c.Stopping()
			wantErr(t, c.Checkpoint(1), nil)
			return c.Err()
		})
		r.cast(w, func(c *actor.Context) error {
			return tell.Cast(c, c.Self(), doing{func(c *actor.Context, _ *state) (int, error) { followedUp = true; return 0, c.Err() }})
		})
		synctest.Wait()
		began := time.Now()
		r.s.Stop(key("w"), 1, time.Minute)
		want(t, "exit", r.exit("w", 1).Reason, actor.Shutdown)
		want(t, "duration", time.Since(began), 0)
		want(t, "follow-up handled", followedUp, true)
	})
}

func TestWorkInProgressGetsTheShutdownTimeout(t *testing.T) {
	for _, deferred := range []bool{false, true} {
		for takes, result := range map[time.Duration]error{14 * time.Second: nil, time.Hour: context.Canceled} {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				w := r.spawn("w", 1)
				work := func(ctx context.Context) error {
					r.s.Stop(key("w"), 1, 20*time.Second)
					select {
					case <-time.After(takes):
					case <-ctx.Done():
					}
					return ctx.Err()
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, err := do.Call(ctx, w, doing{func(c *actor.Context, _ *state) (int, error) {
					if !deferred {
						return 0, work(c)
					}
					answer := actor.Later[int](c)
					c.Go(func(ctx context.Context) error { answer(0, work(ctx)); return nil })
					return 0, nil
				}})
				wantErr(t, err, result)
				want(t, "exit", r.exit("w", 1).Reason, actor.Shutdown)
			})
		}
	}
}

func TestHandlerSeesCallerDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		w := r.spawn("w", 1)
		left := doing{func(c *actor.Context, _ *state) (int, error) {
			deadline, _ := c.CallerDeadline()
			return int(time.Until(deadline) / time.Second), nil
		}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for ctx, seconds := range map[context.Context]int{ctx: 60, t.Context(): 5} {
			got, _ := do.Call(ctx, w, left)
			want(t, "seconds left", got, seconds)
		}
		r.cast(w, func(c *actor.Context) error {
			_, ok := c.CallerDeadline()
			want(t, "a cast has a deadline", ok, false)
			return nil
		})
		synctest.Wait()
	})
}

func TestDrainWaitsForDeferredReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		w := r.spawn("w", 1)
		r.cast(w, func(*actor.Context) error {
			time.Sleep(time.Second) // the call is queued meanwhile
			r.s.Stop(key("w"), 1, time.Minute)
			return nil
		})
		began := time.Now()
		_, err := r.run(w, func(c *actor.Context, _ *state) (int, error) {
			answer := actor.Later[int](c)
			c.Go(func(ctx context.Context) error {
				time.Sleep(9 * time.Second)
				return tell.Cast(ctx, c.Self(), doing{func(*actor.Context, *state) (int, error) { answer(0, ctx.Err()); return 0, nil }})
			})
			return 0, nil
		})
		wantErr(t, err, nil)
		r.exit("w", 1)
		want(t, "duration", time.Since(began), 10*time.Second)
	})
}

func TestKilledActorCannotCheckpoint(t *testing.T) {
	r := newRig(t, withStore)
	r.cast(r.spawn("w", 1), func(c *actor.Context) error {
		r.s.Kill(key("w"), 1)
		wantErr(t, c.Checkpoint(1), actor.ErrStale)
		return nil
	})
	r.exit("w", 1)
}

func TestStopWaitsForCastsInTransit(t *testing.T) {
	for released, duration := range map[bool]time.Duration{true: 0, false: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			r.spawn("w", 1)
			room, revoked := r.s.Room(key("w"), func() {}), false
			_, release := room.Reserve(func() { revoked = true })
			began := time.Now()
			r.s.Stop(key("w"), 1, time.Minute)
			synctest.Wait()
			want(t, "revoked", revoked, true)
			inc, _ := room.Reserve(nil)
			want(t, "late reservation", inc, 0)
			wantErr(t, room.Cast(0, actor.TypeOf(note.Name()), nil, []byte("1")), nil)
			want(t, "dropped", room.Post(), 0)
			if released {
				release()
			}
			r.exit("w", 1)
			want(t, "duration", time.Since(began), duration)
			want(t, "lost", r.s.Stats().Lost, 0)
		})
	}
}

// The test is not parallel, because it stops its process.
func TestPauseDoesNotUseUpTheWaitForCastsInTransit(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	resume := exec.Command("sh", "-c", "while sleep 2 && kill -CONT $PPID; do :; done")
	if err := resume.Start(); err != nil {
		t.Fatal(err)
	}
	defer resume.Wait()
	defer resume.Process.Kill()
	r := newRig(t)
	r.spawn("w", 1)
	room := r.s.Room(key("w"), func() {})
	_, release := room.Reserve(func() {})
	r.s.Stop(key("w"), 1, time.Minute)
	wantErr(t, syscall.Kill(os.Getpid(), syscall.SIGSTOP), nil)
	for range 2 { // the signal may arrive during the first; the overdue timers then fire
		time.Sleep(10 * time.Millisecond)
	}
	wantErr(t, room.Cast(0, actor.TypeOf(note.Name()), nil, []byte("1")), nil)
	want(t, "dropped", room.Post(), 0)
	release()
	r.exit("w", 1)
}

func TestNoDeadlockAfterAnyCallerTimedOut(t *testing.T) {
	for _, path := range [][]string{{"b"}, {"b", "c"}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			a, result := r.spawn("a", 1), make(chan error)
			step := doing{func(c *actor.Context, _ *state) (int, error) {
				time.Sleep(2 * time.Second)
				_, err := add.Call(c, a, 1)
				result <- err
				return 0, nil
			}}
			for _, id := range path[1:] {
				to, next := r.spawn(id, 1), step
				step = doing{func(c *actor.Context, _ *state) (int, error) { return do.Call(c, to, next) }}
			}
			b := r.spawn(path[0], 1)
			_, err := r.run(a, func(c *actor.Context, _ *state) (int, error) {
				ctx, cancel := context.WithTimeout(c, time.Second)
				defer cancel()
				return do.Call(ctx, b, step)
			})
			wantErr(t, err, actor.ErrTimeout)
			wantErr(t, <-result, nil)
		})
	}
}

func TestPassivationWaitsUntilIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		var log strings.Builder
		r := newRig(t, func(o *actor.Options) {
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
			o.Passivate = func(context.Context, actor.Key, actor.Incarnation) error { requests.Add(1); return actor.ErrNoNode }
		})
		w := r.spawn("w", 1)
		r.cast(w, func(c *actor.Context) error {
			c.PassivateAfter(time.Minute)
			c.Go(func(context.Context) error { time.Sleep(3 * time.Minute); return nil })
			return nil
		})
		time.Sleep(2 * time.Minute)
		for range 5 {
			time.Sleep(50 * time.Second)
			add.Call(t.Context(), w, 1)
		}
		want(t, "requests while busy", requests.Load(), 0)
		time.Sleep(150 * time.Second)
		synctest.Wait()
		want(t, "requests when idle", requests.Load(), 2)
		want(t, "warnings", strings.Count(log.String(), "supervisor=s child=w incarnation=1"), 1)
	})
}

func TestPassivationWaitsForFirstMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		r := newRig(t, func(o *actor.Options) {
			o.Passivate = func(context.Context, actor.Key, actor.Incarnation) error { requests.Add(1); return nil }
		})
		r.spawn("unused", 1, settings{Idle: time.Millisecond})
		used := r.spawn("used", 1, settings{Idle: time.Millisecond})
		time.Sleep(500 * time.Millisecond)
		want(t, "requests before a slow sender arrives", requests.Load(), 0)
		add.Call(t.Context(), used, 1)
		time.Sleep(2 * time.Millisecond)
		want(t, "requests after the first message", requests.Load(), 1)
		time.Sleep(500 * time.Millisecond)
		want(t, "requests after a second", requests.Load(), 2)
	})
}
