package actor_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/supnode/supnode/actor"
)

func TestCallsAndCasts(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1, settings{Start: 5})
	n, err := add.Call(r.bounded(), ref, 2)
	wantErr(t, err, nil)
	want(t, "5 + 2", n, 7)
	_, err = r.run(ref, func(c *actor.Context, s *state) (int, error) { return 0, errors.New("not today") })
	if err == nil || err.Error() != "not today" {
		t.Errorf("handler error: got %v", err)
	}
	n, err = add.Call(context.Background(), ref, 1) // with the default deadline
	wantErr(t, err, nil)
	want(t, "after an error the actor goes on", n, 8)
}

func TestRule_S42_OrderOfOneSender(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	for i := 1; i <= 9; i++ {
		wantErr(t, note.Cast(t.Context(), ref, i), nil)
	}
	n, _ := add.Call(r.bounded(), ref, 0)
	want(t, "digits in order", n, 123456789)
}

func TestContextIdentity(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 7)
	_, err := r.run(ref, func(c *actor.Context, s *state) (int, error) {
		want(t, "node", c.Node(), "n1")
		want(t, "incarnation", c.Incarnation(), 7)
		want(t, "self", c.Self(), ref)
		want(t, "by name", c.Ref("s", "w"), ref)
		wantErr(t, c.Err(), nil)
		return 0, nil
	})
	wantErr(t, err, nil)
}

func TestRule_S5_ExitReasons(t *testing.T) {
	crash := func(*actor.Context, *state) (int, error) { panic("boom") }
	for _, c := range []struct {
		name, detail string
		reason       actor.Reason
		terminates   bool
		do           func(r *rig, ref actor.Ref)
	}{
		{"stops itself", "", actor.Normal, true, func(r *rig, ref actor.Ref) {
			_, err := r.run(ref, func(c *actor.Context, s *state) (int, error) { c.Stop(nil); return 1, nil })
			wantErr(t, err, nil)
		}},
		{"stops itself with an error", "out of luck", actor.Error, true, func(r *rig, ref actor.Ref) {
			_, err := r.run(ref, func(c *actor.Context, s *state) (int, error) { c.Stop(errors.New("out of luck")); return 1, nil })
			wantErr(t, err, nil)
		}},
		{"a cast fails", "test.tell: bad cast", actor.Error, true, func(r *rig, ref actor.Ref) {
			wantErr(t, tell.Cast(t.Context(), ref, doing{func(*actor.Context, *state) (int, error) { return 0, errors.New("bad cast") }}), nil)
		}},
		{"a call panics", "panic at test.do: boom", actor.Error, true, func(r *rig, ref actor.Ref) {
			_, err := r.run(ref, crash)
			var p *actor.PanicError
			switch {
			case !errors.As(err, &p):
				t.Errorf("the caller got %#v, want a PanicError", err)
			case p.Value != "boom" || p.Type != "test.do":
				t.Errorf(`the caller got the panic %q at %q, want "boom" at "test.do"`, p.Value, p.Type)
			case !strings.Contains(p.Stack, "actor_test.go"):
				t.Errorf("the stack of the panic does not name actor_test.go:\n%s", p.Stack)
			}
		}},
		{"a cast panics", "panic at test.tell: boom", actor.Error, true, func(r *rig, ref actor.Ref) {
			wantErr(t, tell.Cast(t.Context(), ref, doing{crash}), nil)
		}},
		{"a nil map", "assignment to entry in nil map", actor.Error, true, func(r *rig, ref actor.Ref) {
			_, err := r.run(ref, func(_ *actor.Context, s *state) (int, error) { s.seen[1] = 1; return 0, nil })
			if err == nil {
				t.Error("no error")
			}
		}},
		{"asked to stop", "", actor.Shutdown, true, func(r *rig, ref actor.Ref) { r.s.Stop(key("w"), 1, time.Minute) }},
		{"stopped immediately", "stopped immediately", actor.Killed, false, func(r *rig, ref actor.Ref) { r.s.Stop(key("w"), 1, 0) }},
		{"killed", "killed", actor.Killed, false, func(r *rig, ref actor.Ref) { r.s.Kill(key("w"), 1) }},
		{"its goroutine ends", "runtime.Goexit", actor.Error, false, func(r *rig, ref actor.Ref) {
			_, err := r.run(ref, func(*actor.Context, *state) (int, error) { goexit(); return 0, nil })
			wantErr(t, err, actor.ErrOutcomeUnknown)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			ref := r.spawn("w", 1)
			c.do(r, ref)
			e := r.exit("w", 1)
			want(t, "reason", e.Reason, c.reason)
			if !strings.Contains(e.Detail, c.detail) {
				t.Errorf("detail %q, want %q in it", e.Detail, c.detail)
			}
			if strings.Contains(c.detail, "panic") && !strings.Contains(e.Detail, "actor_test.go") {
				t.Errorf("no stack in %q", e.Detail)
			}
			want(t, "terminate was called", len(r.ends) == 1, c.terminates)
			if c.terminates {
				want(t, "its reason", <-r.ends, c.reason)
			}
			wantErr(t, note.Cast(t.Context(), ref, 1), actor.ErrGone)
		})
	}
}

func TestRule_S14a_InitOutcomes(t *testing.T) {
	for _, c := range []struct {
		fail, detail string
		ended        string
	}{
		{"error", "no such table", "ended w 1 error in init"},
		{"nil pointer", "nil *actor_test.nilPanicError returned as a non-nil error", "ended w 1 error in init"},
		{"stop", "Stop was called during init", "ended w 1 normal in init"},
		{"panic", "panic in init: init went wrong", "ended w 1 error in init"},
		{"hang", "init did not return within 1s", "ended w 1 error in init"},
		{"late", "init did not return within 1s", "ended w 1 error in init"},
	} {
		t.Run(c.fail, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				sp := r.spec("w", 1, settings{Fail: c.fail})
				sp.InitTimeout = time.Second
				wantErr(t, r.s.Spawn(sp), nil)
				e := r.exit("w", 1)
				want(t, "as told", r.all()[0], c.ended)
				if !strings.Contains(e.Detail, c.detail) {
					t.Errorf("detail %q, want %q in it", e.Detail, c.detail)
				}
				want(t, "cause", e.Cause, map[string]string{"panic": "panic", "hang": c.detail, "late": c.detail}[c.fail])
				want(t, "terminate", len(r.ends), map[string]int{"late": 1, "stop": 1}[c.fail])
				r.s.Close()
			})
		})
	}
}

func TestArgsReachInit(t *testing.T) {
	for _, c := range []struct {
		args, detail string
		n            int
	}{
		{`[]`, "", 0},
		{`[{"start": 3}]`, "", 3},
		{`[{"strat": 3}]`, `behavior "worker": cannot decode args[0] into actor_test.settings: json: unknown field "strat"`, 0},
		{`[{"start": "x"}]`, `start is a JSON string, expected Go type int`, 0},
		{`[1, 2]`, `got 2 args`, 0},
	} {
		r := newRig(t)
		sp := r.spec("w", 1)
		wantErr(t, json.Unmarshal([]byte(c.args), &sp.Args), nil)
		wantErr(t, r.s.Spawn(sp), nil)
		if c.detail != "" {
			if e := r.exit("w", 1); !strings.Contains(e.Detail, c.detail) || !e.InitFailed {
				t.Errorf("the actor with the arguments %s exited with %+v, want a failed init with %q",
					c.args, e, c.detail)
			}
			continue
		}
		n, err := add.Call(r.bounded(), r.s.Ref("s", "w"), 0)
		wantErr(t, err, nil)
		want(t, c.args, n, c.n)
	}
}

func TestSpawnIsIdempotentByIncarnation(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 2)
	if _, err := add.Call(r.bounded(), ref, 5); err != nil {
		t.Fatal(err)
	}
	wantErr(t, r.s.Spawn(r.spec("w", 2)), nil)
	wantErr(t, r.s.Spawn(r.spec("w", 1)), actor.ErrStale)
	if err := r.s.Spawn(r.spec("w", 3)); err == nil {
		t.Error("a second copy was started")
	}
	n, _ := add.Call(r.bounded(), ref, 0)
	want(t, "the state of the one", n, 5)
	if err := r.s.Spawn(actor.Spec{Key: key("x"), Behavior: "ghost"}); err == nil || !strings.Contains(err.Error(), `"ghost"`) {
		t.Errorf("unknown behavior: %v", err)
	}
}

func TestRule_S40_RefFindsNextIncarnation(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	pin, ok := ref.Pinned()
	want(t, "pinned", ok, true)
	r.s.Kill(key("w"), 1)
	r.exit("w", 1)
	answer := make(chan int)
	go func() {
		n, err := add.Call(r.bounded(), ref, 1)
		wantErr(t, err, nil)
		answer <- n
	}()
	r.spawn("w", 2, settings{Start: 40})
	want(t, "the next one answers", <-answer, 41)
	_, err := add.Call(r.bounded(), pin, 1)
	wantErr(t, err, actor.ErrStale)
	wantErr(t, note.Cast(t.Context(), pin, 1), actor.ErrStale)
	want(t, "refs of one node are equal", r.s.Ref("s", "w"), ref)
}

func TestRule_S40_CallTimesOutWhenNothingRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		start := time.Now()
		_, err := add.Call(context.Background(), r.s.Ref("s", "none"), 1)
		wantErr(t, err, actor.ErrTimeout)
		wantErr(t, err, context.DeadlineExceeded)
		want(t, "after the default", time.Since(start), actor.DefaultCallTimeout)
		r.s.Close()
	})
}

func TestRule_S41_UndeliveredCallIsRetried(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	begun, end := make(chan bool), make(chan bool)
	go r.run(ref, func(c *actor.Context, s *state) (int, error) { begun <- true; <-end; c.Stop(nil); return 0, nil })
	<-begun
	answer := make(chan int)
	go func() {
		n, err := add.Call(r.bounded(), ref, 1)
		wantErr(t, err, nil)
		answer <- n
	}()
	wantErr(t, note.Cast(t.Context(), ref, 9), nil)
	end <- true
	r.exit("w", 1)
	r.spawn("w", 2, settings{Start: 10})
	want(t, "answered by the second", <-answer, 11)
	want(t, "lost casts", r.s.Stats().Lost, 1)
}

func TestRule_S14_HangingHandlerIsReported(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	begun, end := make(chan bool), make(chan bool)
	failed := make(chan error)
	go func() {
		_, err := r.run(ref, func(c *actor.Context, s *state) (int, error) { begun <- true; <-end; <-c.Done(); return 0, c.Err() })
		failed <- err
	}()
	<-begun
	r.s.Stop(key("w"), 1, time.Nanosecond)
	wantErr(t, <-failed, actor.ErrOutcomeUnknown) // at the kill, though the handler has not returned
	h := r.s.Hanging(0)
	if len(h) != 1 || h[0].Key != key("w") || h[0].Incarnation != 1 {
		t.Errorf("Hanging(0) = %v, want only incarnation 1 of w", h)
	}
	wantErr(t, note.Cast(t.Context(), ref, 1), actor.ErrGone)
	if err := r.s.Spawn(r.spec("w", 2)); err == nil {
		t.Error("a hanging child was replaced")
	}
	want(t, "events", len(r.all()), 1)
	end <- true
	want(t, "reason", r.exit("w", 1).Reason, actor.Killed)
	want(t, "hanging", len(r.s.Hanging(0)), 0)
}

func TestRule_S14_HangingTerminateIsReportedAfterSelfStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		until := make(chan struct{})
		b := actor.New("stuck", func(*actor.Context, struct{}) (int, error) { return 0, nil })
		actor.OnCall(b, do, func(c *actor.Context, _ int, d doing) (int, error) { return d.fn(c, nil) })
		actor.OnTerminate(b, func(*actor.Context, int, actor.Reason) { <-until })
		reg := actor.NewRegistry()
		reg.Register(b)
		r := newRig(t, func(o *actor.Options) { o.Registry = reg })
		for id, limit := range map[string]time.Duration{"short": 150 * time.Millisecond, "default": 0, "never": -1} {
			sp := r.spec(id, 1)
			sp.Behavior, sp.ShutdownTimeout = "stuck", limit
			wantErr(t, r.s.Spawn(sp), nil)
			r.wait("started " + id + " 1")
			_, err := r.run(r.s.Ref("s", id), func(c *actor.Context, _ *state) (int, error) { c.Stop(errors.New("enough")); return 0, nil })
			wantErr(t, err, nil)
		}
		synctest.Wait()
		time.Sleep(150 * time.Millisecond)
		want(t, "hanging", len(r.s.Hanging(0)), 0) // 0.15 s is kept as 0.2 s
		time.Sleep(actor.HangAfter + 100*time.Millisecond)
		r.wait("hanging short 1")
		want(t, "hanging", len(r.s.Hanging(0)), 1)
		time.Sleep(actor.DefaultTerminate)
		r.wait("hanging default 1")
		time.Sleep(time.Hour)
		want(t, "hanging", len(r.s.Hanging(0)), 2)
		close(until)
		want(t, "reason", r.exit("short", 1).Reason, actor.Error)
		want(t, "detail", r.exit("short", 1).Detail, "enough")
		r.exit("default", 1)
		r.exit("never", 1)
		r.s.Close()
	})
}

func TestEarlierStopDeadlineWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		ref := r.spawn("w", 1)
		go r.run(ref, func(c *actor.Context, s *state) (int, error) { time.Sleep(time.Hour); return 0, nil })
		synctest.Wait()
		start := time.Now()
		r.s.Stop(key("w"), 1, -1)
		r.s.Stop(key("w"), 1, time.Minute)
		r.s.Stop(key("w"), 1, 5*time.Minute)
		time.Sleep(time.Minute + actor.HangAfter + 1)
		want(t, "hangs after the nearer one", len(r.s.Hanging(0)), 1)
		r.wait("hanging w 1")
		r.exit("w", 1)
		want(t, "over with its handler", time.Since(start), time.Hour)
		r.s.Close()
	})
}

func TestDeadlocksAreDetected(t *testing.T) {
	r := newRig(t)
	a, b, c := r.spawn("a", 1), r.spawn("b", 2), r.spawn("c", 3)
	calling := func(to actor.Ref, then func(*actor.Context, *state) (int, error)) func(*actor.Context, *state) (int, error) {
		return func(c *actor.Context, s *state) (int, error) {
			ctx, cancel := context.WithTimeout(c, time.Minute) // a derived context
			defer cancel()
			return do.Call(ctx, to, doing{then})
		}
	}
	_, err := r.run(a, calling(a, nil))
	wantErr(t, err, actor.ErrDeadlock)
	_, err = r.run(a, calling(b, calling(c, calling(a, nil))))
	wantErr(t, err, actor.ErrDeadlock)
	n, err := r.run(a, calling(b, calling(c, func(*actor.Context, *state) (int, error) { return 3, nil })))
	wantErr(t, err, nil)
	want(t, "a chain without a ring", n, 3)
	// After the call returns, they are no longer part of a call chain.
	n, err = r.run(c, calling(b, calling(a, func(*actor.Context, *state) (int, error) { return 4, nil })))
	wantErr(t, err, nil)
	want(t, "the other way round", n, 4)
}

func TestMailboxesAreBounded(t *testing.T) {
	for _, policy := range []actor.Policy{actor.RefuseNew, actor.DropOldest} {
		reg := actor.NewRegistry()
		var got []int
		b := actor.New("small", func(*actor.Context, struct{}) (*state, error) { return &state{}, nil })
		b.SetMailbox(actor.Mailbox{Size: 2, Policy: policy})
		begun, end, handled := make(chan bool), make(chan bool), make(chan int)
		actor.OnCast(b, tell, func(c *actor.Context, s *state, _ doing) error { begun <- true; <-end; return nil })
		actor.OnCast(b, note, func(c *actor.Context, s *state, n int) error { handled <- n; return nil })
		actor.OnCall(b, add, func(*actor.Context, *state, int) (int, error) { return 0, nil })
		reg.Register(b)
		s := actor.NewSystem(actor.Options{Registry: reg})
		wantErr(t, s.Spawn(actor.Spec{Key: key("w"), Incarnation: 1, Behavior: "small"}), nil)
		ref := s.Ref("s", "w")
		_, err := add.Call(t.Context(), ref, 0)
		wantErr(t, err, nil)
		wantErr(t, tell.Cast(t.Context(), ref, doing{}), nil)
		<-begun
		wantErr(t, note.Cast(t.Context(), ref, 1), nil)
		wantErr(t, note.Cast(t.Context(), ref, 2), nil)
		third := note.Cast(t.Context(), ref, 3)
		end <- true
		got = append(got, <-handled, <-handled)
		switch policy {
		case actor.RefuseNew:
			wantErr(t, third, actor.ErrBusy)
			want(t, "handled", fmt.Sprint(got), "[1 2]")
			want(t, "refused", s.Stats().Busy, 1)
		case actor.DropOldest:
			wantErr(t, third, nil)
			want(t, "handled", fmt.Sprint(got), "[2 3]")
			want(t, "lost", s.Stats().Lost, 1)
		}
		s.Close()
	}
}

func TestMessagesWithoutHandler(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	_, err := alien.Call(r.bounded(), ref, 1)
	var m *actor.MessageError
	switch {
	case !errors.As(err, &m):
		t.Errorf("a call without a handler returned %v, want a MessageError", err)
	case m.Type != "test.alien" || m.Node != "n1" || m.Key != key("w"):
		t.Errorf("a call without a handler returned %+v, want the type test.alien, the node n1 and the key of w", *m)
	}
	wantErr(t, err, actor.ErrUnhandled)
	wantErr(t, lost.Cast(t.Context(), ref, 1), nil)
	r.wait("unhandled w test.lost")
	want(t, "counted", r.s.Stats().Unhandled, 1)
	n, err := add.Call(r.bounded(), ref, 1)
	wantErr(t, err, nil)
	want(t, "the actor goes on", n, 1)
	// A message with the same name but another type does not match.
	twin := actor.DefineCall[string, int]("test.add")
	_, err = twin.Call(r.bounded(), ref, "1")
	wantErr(t, err, actor.ErrUnhandled)
	same := actor.DefineCall[int, int]("test.add")
	n, err = same.Call(r.bounded(), ref, 1)
	wantErr(t, err, nil)
	want(t, "the same type defined twice", n, 2)
}

func TestJSON(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	call := func(typ, value string) (string, error) {
		raw, err := r.s.CallJSON(r.bounded(), ref, actor.Incoming{Type: typ, Value: json.RawMessage(value)})
		return string(raw), err
	}
	wantErr(t, r.s.CastJSON(ref, actor.Incoming{Type: "test.note", Value: json.RawMessage("4")}), nil)
	got, err := call("test.add", "3")
	wantErr(t, err, nil)
	want(t, "reply", got, "7")
	for _, c := range []struct{ typ, value, problem string }{
		{"test.none", "1", "does not handle"},
		{"test.note", "1", "it is a cast"},
		{"test.add", `"x"`, "the value is a JSON string, expected Go type int"},
		{"test.add", `1 2`, "unexpected data"},
		{"", `1`, "name is empty"},
	} {
		if _, err := call(c.typ, c.value); err == nil || !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%s %s: %v, want %q", c.typ, c.value, err, c.problem)
		}
	}
	wantErr(t, r.s.CastJSON(ref, actor.Incoming{Type: "test.none"}), actor.ErrUnhandled)
	wantErr(t, r.s.CastJSON(actor.RefTo("s", "none"), actor.Incoming{Type: "test.note"}), actor.ErrGone)
	_, err = r.s.CallJSON(r.bounded(), ref, actor.Incoming{Type: "test.add", Chain: []actor.Hop{{Key: key("w"), Incarnation: 1}}})
	wantErr(t, err, actor.ErrDeadlock)
}

// A remote reply is encoded before the next handler can modify it. A panic in an Error or marshal
// method stops at most that actor.
func TestRepliesAreEncodedBeforeTheNextMessage(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	call := func(typ, value string) (string, error) {
		raw, err := r.s.CallJSON(r.bounded(), ref, actor.Incoming{Type: typ, Value: json.RawMessage(value)})
		return string(raw), err
	}
	grow := doing{func(_ *actor.Context, s *state) (int, error) {
		if s.seen == nil {
			s.seen = map[int]int{}
		}
		s.seen[len(s.seen)]++
		return 0, nil
	}}
	for range 100 {
		d, err := r.s.Deliver(time.Time{}, ref, actor.Incoming{Type: "test.show", Value: json.RawMessage("true")})
		wantErr(t, err, nil)
		wantErr(t, tell.Cast(t.Context(), ref, grow), nil)
		_, err = d.Wait(r.bounded())
		wantErr(t, err, nil)
	}
	_, err := call("test.fuss", "{}")
	if err == nil || !strings.Contains(err.Error(), "panic while decoding the value: read me not") {
		t.Errorf("panic while decoding the request: %v", err)
	}
	want(t, "ended", len(r.ends), 0)
	_, err = call("test.show", "false")
	var p *actor.PanicError
	switch {
	case !errors.As(err, &p) || p.Value != "write me not":
		t.Errorf(`a call whose reply panics while it is encoded returned %v, want a PanicError with "write me not"`,
			err)
	case !strings.Contains(r.exit("w", 1).Detail, "write me not"):
		t.Error(`the exit of the actor does not contain the panic "write me not"`)
	}
}

func TestRefsAreComparableAndEncodable(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	raw, err := json.Marshal(map[string]actor.Ref{"a": ref, "b": ref.PinnedTo(9)})
	wantErr(t, err, nil)
	want(t, "json", string(raw), `{"a":{"supervisor":"s","child":"w"},"b":{"supervisor":"s","child":"w","incarnation":9}}`)
	var back map[string]actor.Ref
	wantErr(t, json.Unmarshal(raw, &back), nil)
	want(t, "equal", back["a"].Equal(ref), true)
	want(t, "bound and equal", r.s.Bind(back["a"]), ref)
	want(t, "pinned", back["b"].Incarnation(), 9)
	_, err = add.Call(r.bounded(), back["a"], 1)
	wantErr(t, err, actor.ErrUnbound)
	_, err = r.run(r.spawn("x", 2), func(c *actor.Context, s *state) (int, error) { return add.Call(c, back["a"], 1) })
	wantErr(t, err, nil)
}

func TestRule_A2_ClosedGateStopsEverything(t *testing.T) {
	var mu sync.Mutex
	open := true
	set := func(v bool) { mu.Lock(); open = v; mu.Unlock() }
	r := newRig(t, func(o *actor.Options) {
		o.Open = func() bool { mu.Lock(); defer mu.Unlock(); return open }
		o.CallTimeout = 50 * time.Millisecond
	})
	ref := r.spawn("w", 1)
	_, err := r.run(ref, func(c *actor.Context, s *state) (int, error) { set(false); return 1, nil })
	wantErr(t, err, actor.ErrOutcomeUnknown) // the reply is withheld
	note.Cast(t.Context(), ref, 1)
	want(t, "the next dispatch ends it", r.exit("w", 1).Reason, actor.Killed)
}

// A child that exits immediately is reported as started first and as exited afterwards.
func TestWatcherIsNotifiedBeforeFirstMessage(t *testing.T) {
	r := newRig(t)
	for inc := 1; inc <= 200; inc++ {
		ref := r.s.Ref("s", "w")
		go r.run(ref, func(c *actor.Context, s *state) (int, error) { panic("at once") })
		wantErr(t, r.s.Spawn(r.spec("w", inc)), nil)
		r.exit("w", inc)
	}
	ev := r.all()
	want(t, "events", len(ev), 400)
	for i := 0; i < len(ev); i += 2 {
		want(t, "first", ev[i], fmt.Sprintf("started w %d", i/2+1))
		want(t, "then", ev[i+1], fmt.Sprintf("ended w %d error", i/2+1))
	}
}

func TestWaitingCallCanBeCanceled(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	begun, end := make(chan bool), make(chan bool)
	go r.run(ref, func(c *actor.Context, s *state) (int, error) { begun <- true; <-end; return 0, nil })
	<-begun
	ctx, cancel := context.WithCancel(context.Background())
	gave := make(chan error)
	go func() {
		_, err := add.Call(ctx, ref, 100)
		gave <- err
	}()
	cancel()
	wantErr(t, <-gave, context.Canceled)
	end <- true
	n, _ := add.Call(r.bounded(), ref, 1)
	want(t, "work that nobody waits for is not started", n, 1)
}

// A long panic value is truncated, so that the caller and the log still get the stack.
func TestLongPanicKeepsItsStack(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	_, err := r.run(ref, func(*actor.Context, *state) (int, error) { panic("boom \xff" + strings.Repeat("é", 100_000)) })
	var p *actor.PanicError
	switch {
	case !errors.As(err, &p):
		t.Errorf("the caller got %.2000v, want a PanicError", err)
	case len(p.Value) > 1100:
		t.Errorf("the panic value has %d bytes, want at most 1100", len(p.Value))
	case !utf8.ValidString(p.Value):
		t.Errorf("the panic value is %q, want valid UTF-8", p.Value)
	case !strings.HasPrefix(p.Value, "boom \uFFFDéé") || !strings.HasSuffix(p.Value, "é …"):
		t.Errorf("the panic value is %q, want its start with the invalid byte replaced, and then an ellipsis", p.Value)
	}
	if e := r.exit("w", 1); len(e.Detail) > 4096 || !strings.Contains(e.Detail, "actor_test.go") {
		t.Errorf("the exit has %d bytes: %.2000s", len(e.Detail), e.Detail)
	}
}

func TestMisusePanics(t *testing.T) {
	b := func(name string) actor.Behavior { return actor.Plain(name, func() actor.Server { return nil }) }
	var reg actor.Registry
	reg.Register(b("b"), b("a"))
	for what, f := range map[string]func(){
		"already registered":  func() { reg.Register(b("a")) },
		"reserved":            func() { reg.Register(b("exec")) },
		"name is empty":       func() { b("") },
		"is nil":              func() { reg.Register(nil) },
		`behavior "p" is nil`: func() { actor.Plain("p", nil) },
		`behavior "t" is nil`: func() { actor.New[int, int]("t", nil) },
		"with DefineCall":     func() { actor.CallMessage[int, int]{}.Call(t.Context(), actor.RefTo("s", "w"), 1) },
		"handler for": func() {
			actor.OnCast[int](actor.New("w", func(*actor.Context, struct{}) (int, error) { return 0, nil }), note, nil)
		},
		"a space": func() { actor.DefineCast[int]("a b") },
		"has a handler": func() {
			w := actor.New("w", func(*actor.Context, struct{}) (int, error) { return 0, nil })
			for range 2 {
				actor.OnCast(w, note, func(*actor.Context, int, int) error { return nil })
			}
		},
	} {
		func() {
			defer func() {
				if v := recover(); v == nil || !strings.Contains(fmt.Sprint(v), what) {
					t.Errorf("panic %v, want %q in it", v, what)
				}
			}()
			f()
		}()
	}
	want(t, "names", fmt.Sprint(reg.Names()), "[a b]")
	want(t, "has", reg.Has("a") && !reg.Has("c"), true)
}
