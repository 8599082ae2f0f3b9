package actor_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
)

func TestCastCrashesOnTheErrUnhandledOfACallee(t *testing.T) {
	for _, throughMiddle := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			w, middle, older := r.spawn("w", 1), r.spawn("middle", 1), r.spawn("older", 1)
			callOlder := doing{func(c *actor.Context, _ *state) (int, error) { return alien.Call(c, older, 1) }}
			handler := callOlder
			if throughMiddle {
				handler = doing{func(c *actor.Context, _ *state) (int, error) { return do.Call(c, middle, callOlder) }}
			}
			wantErr(t, tell.Cast(r.bounded(), w, handler), nil)
			want(t, "the reason of the exit", r.exit("w", 1).Reason, actor.Error)
		})
	}
}

func TestErrorAfterLaterAnswersTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, invalid := newRig(t), errors.New("the URL is invalid")
		wantErr(t, r.within(r.spawn("w", 1), func(c *actor.Context) error { actor.Later[int](c); return invalid }), invalid)
	})
}

func TestDropOldestKeepsUpAndDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var up func(actor.Incarnation)
		var down func(actor.Exit)
		r := newRig(t, func(o *actor.Options) {
			o.Observe = func(_ actor.Key, onUp func(actor.Incarnation), onDown func(actor.Exit)) func() {
				up, down = onUp, onDown
				return func() {}
			}
		})
		var got []any
		release := make(chan struct{})
		b := actor.New("board", func(c *actor.Context, _ struct{}) (int, error) {
			c.Watch(c.Ref("s", "watched"))
			return 0, nil
		})
		actor.OnCast(b, lost, func(c *actor.Context, _, _ int) error { c.Monitor(c.Ref("s", "missing")); <-release; return nil })
		actor.OnCast(b, note, func(_ *actor.Context, _, n int) error { got = append(got, n); return nil })
		actor.OnCast(b, actor.Up, func(*actor.Context, int, actor.Ref) error { got = append(got, "up"); return nil })
		actor.OnCast(b, actor.Down, func(_ *actor.Context, _ int, e actor.Exit) error { got = append(got, e.Reason); return nil })
		b.SetMailbox(actor.Mailbox{Size: 3, Policy: actor.DropOldest})
		r.registry.Register(b)
		wantErr(t, r.s.Spawn(actor.Spec{Key: key("board"), Incarnation: 1, Behavior: "board"}), nil)
		synctest.Wait()
		board := r.s.Ref("s", "board")
		wantErr(t, lost.Cast(r.bounded(), board, 0), nil)
		synctest.Wait()
		up(1)
		down(actor.Exit{Reason: actor.Killed})
		for n := range 10 {
			wantErr(t, note.Cast(r.bounded(), board, n), nil)
		}
		close(release)
		time.Sleep(time.Second)
		synctest.Wait()
		want(t, "the handled messages", fmt.Sprint(got), "[gone up killed 9]")
	})
}

func BenchmarkCastToFullDropOldestMailbox(b *testing.B) {
	for _, size := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			release := make(chan struct{})
			blocked := actor.New("blocked", func(*actor.Context, struct{}) (int, error) { return 0, nil })
			actor.OnCast(blocked, note, func(*actor.Context, int, int) error { <-release; return nil })
			blocked.SetMailbox(actor.Mailbox{Size: size, Policy: actor.DropOldest})
			registry, w := actor.NewRegistry(), newWatch()
			registry.Register(blocked)
			s := actor.NewSystem(actor.Options{Registry: registry, Watch: w})
			defer s.Close()
			defer close(release)
			if err := s.Spawn(actor.Spec{Key: key("w"), Incarnation: 1, Behavior: "blocked"}); err != nil {
				b.Fatal(err)
			}
			w.wait("started w 1")
			for to := s.Ref("s", "w"); b.Loop(); {
				if err := note.Cast(b.Context(), to, 0); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
