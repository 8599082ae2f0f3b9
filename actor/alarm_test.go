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

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/alarm"
)

// alarmRig stores the last write of alarms. The digits of the worker's state show which have fired.
type alarmRig struct {
	*rig
	mu     sync.Mutex
	last   actor.AlarmWrite
	broken error
}

func newAlarmRig(t *testing.T, change ...func(*actor.Options)) *alarmRig {
	r := &alarmRig{}
	r.rig = newRig(t, append(change, func(o *actor.Options) {
		o.KeepAlarms = func(_ context.Context, w actor.AlarmWrite) error {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.broken == nil {
				r.last = w
			}
			return r.broken
		}
	})...)
	return r
}

func (r *alarmRig) saved() actor.AlarmWrite {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// stored returns the attempts and the last error of each committed alarm.
func (r *alarmRig) stored() string {
	pending, err := alarm.Decode(r.saved().Alarms)
	wantErr(r.t, err, nil)
	var all []string
	for _, a := range pending {
		all = append(all, fmt.Sprint(a.Attempts, " ", a.Error))
	}
	return strings.Join(all, ", ")
}

// spawnHandler starts an actor whose alarms run handle, and sets count of them.
func (r *alarmRig) spawnHandler(count int, handle func(*actor.Context) error) {
	b := actor.New("handler", func(c *actor.Context, _ struct{}) (*state, error) {
		var alarms []actor.AlarmChange
		for i := 0; i < count && c.Incarnation() == 1; i++ {
			alarms = append(alarms, actor.SetAlarm(fmt.Sprint(i), in(0), note.With(i)))
		}
		return &state{}, c.CheckpointWith(0, alarms...)
	})
	actor.OnCast(b, note, func(c *actor.Context, _ *state, _ int) error { return handle(c) })
	actor.OnCall(b, do, func(c *actor.Context, s *state, d doing) (int, error) { return d.fn(c, s) })
	r.registry.Register(b)
	r.respawn(1, "handler")
}

func (r *alarmRig) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.broken = err
}

func (r *alarmRig) do(f func(*actor.Context) error) error {
	_, err := r.run(r.s.Ref("s", "w"), func(c *actor.Context, _ *state) (int, error) { return 0, f(c) })
	return err
}

func (r *alarmRig) respawn(inc int, behavior string) {
	spec := r.spec("w", inc)
	spec.Behavior, spec.Alarms = behavior, r.saved().Alarms
	wantErr(r.t, r.s.Spawn(spec), nil)
}

func (r *alarmRig) wantFiredAfter(d time.Duration, digits int) {
	r.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	got, _ := add.Call(r.t.Context(), r.s.Ref("s", "w"), 0)
	want(r.t, "fired", got, digits)
}

func in(d time.Duration) time.Time { return time.Now().Add(d) }

func TestAlarmsAreReplacedCanceledAndInherited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		r.spawn("w", 1)
		wantErr(t, r.do(func(c *actor.Context) error {
			return c.CheckpointWith(7, actor.SetAlarm("a", in(time.Hour), note.With(1)), actor.SetAlarm("b", in(2*time.Hour), note.With(2)),
				actor.SetAlarm("c", in(time.Minute), note.With(3)), actor.SetAlarm("d", in(time.Minute), note.With(4)))
		}), nil)
		want(t, "state", string(r.saved().State), "7")
		want(t, "due", r.saved().Due, in(time.Minute).UnixMilli())
		wantErr(t, r.do(func(c *actor.Context) error { return c.SetAlarm("a", in(3*time.Hour), note.With(5)) }), nil)
		r.cast(r.s.Ref("s", "w"), func(c *actor.Context) error {
			time.Sleep(2 * time.Minute) // c is due and queued meanwhile
			return c.CancelAlarm("c")
		})
		r.wantFiredAfter(90*time.Minute, 4)
		r.s.Kill(key("w"), 1)
		r.exit("w", 1)
		time.Sleep(24 * time.Hour)
		r.respawn(2, "worker")
		r.wantFiredAfter(0, 25)
		want(t, "alarms left", len(r.saved().Alarms), 0)
	})
}

func TestFailingAlarmBacksOffWhileActorAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := newAlarmRig(t), time.Now()
		var tries []time.Duration
		r.spawnHandler(1, func(*actor.Context) error { tries = append(tries, time.Since(began)); return errors.New("down\nstack") })
		time.Sleep(20 * time.Minute)
		want(t, "stored", r.stored(), "12 down")
		want(t, "attempts", fmt.Sprint(tries), "[0s 1s 3s 7s 15s 31s 1m3s 2m7s 4m15s 8m31s 13m31s 18m31s]")
		want(t, "wake time", r.saved().Due, began.Add(23*time.Minute+31*time.Second).UnixMilli())
		wantErr(t, r.do(func(c *actor.Context) error { return c.CancelAlarm("0") }), nil)
		want(t, "stored", r.stored(), "")
	})
}

func TestAlarmThatDamagesStateCrashesWithBackoff(t *testing.T) {
	for detail, handle := range map[string]func(*actor.Context) error{
		"panic at test.note: no": func(*actor.Context) error { panic("no") },
		"stopped":                func(c *actor.Context) error { c.Stop(errors.New("stopped")); return nil },
		"cannot checkpoint":      func(c *actor.Context) error { return c.Checkpoint(hidden{1}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newAlarmRig(t, withStore)
			r.spawnHandler(2, handle)
			want(t, detail+": exit", strings.Contains(r.exit("w", 1).Detail, detail), true)
			want(t, detail+": announced", r.saved().Crashing, true)
			r.respawn(2, "handler")
			wantErr(t, r.do(succeed), nil) // before the other alarm crashes it
			r.exit("w", 2)
			want(t, detail+": both were tried", strings.Count(r.stored(), "1 "+detail), 2)
		})
	}
}

// Recording the attempt could bring back an alarm that was canceled together with its effect.
func TestAttemptIsNotRecordedOverUncertainCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		r.spawnHandler(1, func(c *actor.Context) error {
			r.fail(actor.ErrOutcomeUnknown)
			defer r.fail(nil)
			return c.CheckpointWith(1, actor.CancelAlarm("0"))
		})
		want(t, "exit", r.exit("w", 1).Reason, actor.Error)
		want(t, "writes", r.saved().Seq, 1)
	})
}

func TestRecordsOfAttemptsGiveWayToState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		r.spawnHandler(300, func(*actor.Context) error { return errors.New(strings.Repeat("x", 1000)) })
		want(t, "attempts without errors", strings.Count(r.stored(), "1 "), 300)
		wantErr(t, r.do(func(c *actor.Context) error {
			return c.CheckpointWith(strings.Repeat("x", 36<<10), actor.CancelAlarm("0"))
		}), nil)
		want(t, "alarms", strings.Count(r.stored(), "0 "), 299)
	})
}

func TestAlarmWaitsForProgramThatHandlesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		r.registry.Register(actor.New("older", func(*actor.Context, struct{}) (int, error) { return 0, nil }))
		r.spawn("w", 1)
		wantErr(t, r.do(func(c *actor.Context) error { return c.SetAlarm("a", in(time.Minute), note.With(1)) }), nil)
		r.s.Kill(key("w"), 1)
		r.exit("w", 1)
		r.respawn(2, "older")
		time.Sleep(time.Minute)
		want(t, "stored", strings.HasSuffix(r.stored(), "does not handle this message"), true)
		r.s.Kill(key("w"), 2)
		want(t, "exit", r.exit("w", 2).Reason, actor.Killed)
		r.fail(actor.ErrNoNode)
		r.respawn(3, "worker")
		r.wantFiredAfter(time.Minute, 1)
		r.fail(nil)
		r.wantFiredAfter(time.Minute, 1)
		want(t, "stored", r.stored(), "")
	})
}

func TestBusyActorGetsItsAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		w := r.spawn("w", 1)
		wantErr(t, r.do(func(c *actor.Context) error { return c.SetAlarm("a", in(time.Second), note.With(1)) }), nil)
		var work doing
		work.fn = func(c *actor.Context, s *state) (int, error) {
			if time.Sleep(time.Second); s.n == 0 && c.Err() == nil {
				return 0, errors.Join(tell.Cast(c, w, work), c.SetAlarm("b", in(time.Hour), note.With(2)))
			}
			return 0, nil
		}
		wantErr(t, tell.Cast(t.Context(), w, work), nil)
		r.wantFiredAfter(time.Minute, 1)
	})
}

type (
	Invoice   struct{ Number int }
	eurosDue  struct{ Euros int }
	centsDue  struct{ Cents int }
	shortNote struct{ Invoice }
	longNote  struct {
		Invoice
		Template string
	}
)

func (*centsDue) StateVersion() int      { return 1 }
func (*shortNote) DroppedKeys() []string { return []string{"Template"} }

func (c *centsDue) MigrateState(_ int, old json.RawMessage) error {
	var v0 eurosDue
	err := json.Unmarshal(old, &v0)
	c.Cents = 100 * v0.Euros
	return err
}

// evolve returns what a program whose message has type New makes of an alarm with the value old.
func evolve[New, Old any](t *testing.T, old Old) (got string) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		before, after := actor.DefineCast[Old]("test.evolving"), actor.DefineCast[New]("test.evolving")
		v1 := actor.New("v1", func(c *actor.Context, _ struct{}) (int, error) {
			return 0, c.SetAlarm("a", in(time.Minute), before.With(old))
		})
		v2 := actor.New("v2", func(*actor.Context, struct{}) (int, error) { return 0, nil })
		actor.OnCast(v1, before, func(*actor.Context, int, Old) error { return nil })
		actor.OnCast(v2, after, func(_ *actor.Context, _ int, v New) error { got = fmt.Sprint(v); return nil })
		r.registry.Register(v1, v2)
		r.respawn(1, "v1")
		synctest.Wait()
		r.s.Kill(key("w"), 1)
		r.exit("w", 1)
		r.respawn(2, "v2")
		time.Sleep(time.Minute)
		failure := r.stored()
		got += failure
	})
	return got
}

func TestAlarmMessageEvolvesLikeState(t *testing.T) {
	for text, got := range map[string]string{
		"{{7}}":                     evolve[shortNote](t, longNote{Invoice{7}, "polite"}),
		"{300}":                     evolve[centsDue](t, eurosDue{3}),
		"&{400}":                    evolve[*centsDue](t, &eurosDue{4}),
		"{5}":                       evolve[centsDue](t, centsDue{5}),
		"reads up to version 0":     evolve[eurosDue](t, centsDue{}),
		"no field matches Template": evolve[Invoice](t, longNote{Template: "polite"}),
	} {
		if !strings.Contains(got, text) {
			t.Errorf("got %q, want %q", got, text)
		}
	}
}

func TestInvalidAlarmChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for text, change := range map[string]actor.AlarmChange{
			"name is empty":     actor.SetAlarm("", in(0), note.With(1)),
			"does not handle":   actor.SetAlarm("a", in(0), lost.With(1)),
			"cannot encode the": actor.SetAlarm("a", in(0), tell.With(doing{func(*actor.Context, *state) (int, error) { return 0, nil }})),
			"year outside":      actor.SetAlarm("a", time.Unix(1<<40, 0), note.With(1)),
			"the limit is":      actor.SetAlarm("a", in(0), note.With(1)),
		} {
			r := newAlarmRig(t)
			r.spawn("w", 1)
			err := r.do(func(c *actor.Context) error {
				return c.CheckpointWith(strings.Repeat("x", actor.MaxCheckpoint-2), change)
			})
			if err == nil || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %q", err, text)
			}
			w := r.saved()
			want(t, "only the crash is written", w.Seq <= 1 && w.State == nil && w.Alarms == nil, true)
		}
	})
}

func TestTimerIsNotLostByPassivation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := make(chan time.Time, 100)
		r := newAlarmRig(t, func(o *actor.Options) {
			o.Passivate = func(context.Context, actor.Key, actor.Incarnation) error { asked <- time.Now(); return nil }
		})
		r.spawn("w", 1, settings{Idle: time.Minute})
		after := func(n int) {
			wantErr(t, r.do(func(c *actor.Context) error { c.After(time.Hour, note.With(n)); return nil }), nil)
		}
		fires := in(time.Hour)
		after(1)
		want(t, "passivation waits for the timer", (<-asked).After(fires), true)
		after(2) // too late to prevent the stop
		r.s.Stop(key("w"), 1, time.Minute)
		r.exit("w", 1)
		r.respawn(2, "worker")
		r.wantFiredAfter(time.Hour, 2)
	})
}

func TestDistantAlarmDoesNotDelayPassivation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := make(chan time.Time, 100)
		r := newAlarmRig(t, func(o *actor.Options) {
			o.Passivate = func(context.Context, actor.Key, actor.Incarnation) error { asked <- time.Now(); return nil }
		})
		r.spawn("w", 1, settings{Idle: time.Hour})
		began := time.Now()
		wantErr(t, r.do(func(c *actor.Context) error { return c.SetAlarm("a", in(24*time.Hour), note.With(1)) }), nil)
		want(t, "idle time", (<-asked).Sub(began), time.Hour)
		r.wantFiredAfter(23*time.Hour, 1)
	})
}

// The cluster rejects a write as stale if a later one, even the first alarm, has overtaken it.
func TestAlarmWriteDoesNotOvertakeCheckpoint(t *testing.T) {
	saving, set := make(chan struct{}), make(chan struct{})
	r := newAlarmRig(t, func(o *actor.Options) {
		o.Keep = func(context.Context, actor.Key, actor.Incarnation, uint64, []byte) error {
			close(saving)
			select {
			case <-set:
				return actor.ErrStale
			case <-time.After(50 * time.Millisecond):
				return nil
			}
		}
	})
	r.spawn("w", 1)
	saved := make(chan error, 1)
	wantErr(t, r.do(func(c *actor.Context) error {
		go func() { saved <- c.Checkpoint(7) }()
		<-saving
		defer close(set)
		return c.SetAlarm("a", in(time.Hour), note.With(1))
	}), nil)
	wantErr(t, <-saved, nil)
}
