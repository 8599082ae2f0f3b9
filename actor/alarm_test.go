package actor_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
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

func TestAlarmIsKeptUntilItsHandlerSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		start := func(*actor.Context, struct{}) (int, error) { return 0, nil }
		failing, stopping := actor.New("failing", start), actor.New("stopping", start)
		actor.OnCast(failing, note, func(*actor.Context, int, int) error { return errors.New("no") })
		actor.OnCast(stopping, note, func(c *actor.Context, _, _ int) error { c.Stop(errors.New("no")); return nil })
		r.registry.Register(failing, stopping, actor.New("older", start))
		r.spawn("w", 1)
		wantErr(t, r.do(func(c *actor.Context) error { return c.SetAlarm("a", in(time.Minute), note.With(1)) }), nil)
		r.s.Kill(key("w"), 1)
		r.exit("w", 1)
		for i, behavior := range []string{"failing", "stopping", "older"} {
			r.respawn(2+i, behavior)
			e := r.exit("w", 2+i)
			want(t, behavior+": exit", e.Reason, actor.Error)
			want(t, behavior+": unfit", e.Unfit, behavior == "older")
		}
		r.fail(actor.ErrNoNode)
		r.respawn(5, "worker")
		r.wantFiredAfter(time.Minute, 1)
		r.fail(nil)
		r.wantFiredAfter(time.Minute, 1)
		want(t, "alarms left", len(r.saved().Alarms), 0)
	})
}

func TestInvalidAlarmChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		r.spawn("w", 1)
		for text, change := range map[string]actor.AlarmChange{
			"name is empty":     actor.SetAlarm("", in(0), note.With(1)),
			"does not handle":   actor.SetAlarm("a", in(0), lost.With(1)),
			"cannot encode the": actor.SetAlarm("a", in(0), tell.With(doing{func(*actor.Context, *state) (int, error) { return 0, nil }})),
			"year outside":      actor.SetAlarm("a", time.Unix(1<<40, 0), note.With(1)),
			"the limit is":      actor.SetAlarm("a", in(0), note.With(1)),
		} {
			err := r.do(func(c *actor.Context) error {
				return c.CheckpointWith(strings.Repeat("x", actor.MaxCheckpoint-2), change)
			})
			if err == nil || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %q", err, text)
			}
		}
		want(t, "writes", r.saved().Seq, 0)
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
