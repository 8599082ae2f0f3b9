package actor_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/alarm"
)

func withQueues(o *actor.Options) {
	withStore(o)
	o.Queues = func(context.Context) (bool, error) { return true, nil }
}

// offer offers w a note, as a leader would that has applied the write with the Seq after.
func (r *alarmRig) offer(name string, after uint64) {
	value, _ := note.With(1).Append(nil)
	data, _ := json.Marshal(alarm.Alarm{Name: name, Message: alarm.Message{Type: note.Name(), Value: value}})
	r.s.Offer(key("w"), 1, alarm.Offer{After: after, From: key("sender"), Data: data})
	synctest.Wait()
}

// outcome describes the last write.
func (r *alarmRig) outcome() string {
	switch w := r.saved(); {
	case w.Handled == nil:
		return "no result"
	case w.Handled.Error != "":
		return fmt.Sprintf("failed, crashing=%t", w.Crashing)
	default:
		return fmt.Sprintf("removed, state=%s delete=%t", w.State, w.Delete)
	}
}

func TestWhatRemovesQueuedMessage(t *testing.T) {
	no := errors.New("no")
	for name, c := range map[string]struct {
		handle func(*actor.Context) error
		want   string
	}{
		"return":              {succeed, "removed, state= delete=false"},
		"accept and save":     {func(c *actor.Context) error { c.Accept(); return c.Checkpoint(7) }, "removed, state=7 delete=false"},
		"fail after that":     {func(c *actor.Context) error { c.Accept(); c.Checkpoint(7); return no }, "removed, state=7 delete=false"},
		"inbox":               {func(c *actor.Context) error { in := actor.Inbox{}; in.Accept(c); return c.Checkpoint(in) }, "removed, state={} delete=false"},
		"delete":              {(*actor.Context).Delete, "removed, state= delete=true"},
		"save and fail":       {func(c *actor.Context) error { c.Checkpoint(7); return no }, "failed, crashing=false"},
		"empty error":         {func(*actor.Context) error { return errors.New("") }, "failed, crashing=false"},
		"accept and alarm":    {func(c *actor.Context) error { c.Accept(); c.SetAlarm("a", in(time.Hour), note.With(1)); return no }, "failed, crashing=true"},
		"inbox and fail":      {func(c *actor.Context) error { new(actor.Inbox).Accept(c); return no }, "failed, crashing=false"},
		"accept and panic":    {func(c *actor.Context) error { c.Accept(); panic(no) }, "failed, crashing=true"},
		"ignore a failure":    {func(c *actor.Context) error { c.Checkpoint(hidden{1}); return nil }, "failed, crashing=true"},
		"retry after failure": {func(c *actor.Context) error { c.Accept(); c.Checkpoint(hidden{1}); c.Checkpoint(7); return nil }, "failed, crashing=true"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newAlarmRig(t, withQueues)
			r.spawnHandler(0, c.handle)
			r.offer("1", 0)
			want(t, name, r.outcome(), c.want)
		})
	}
}

func TestWhichFailuresRollBack(t *testing.T) {
	no := errors.New("no")
	for name, c := range map[string]struct {
		handle func(*actor.Context) error
		want   bool
	}{
		"error after Accept": {func(c *actor.Context) error { c.Accept(); return no }, true},
		"failed checkpoint":  {func(c *actor.Context) error { return c.Checkpoint(hidden{1}) }, true},
		"both":               {func(c *actor.Context) error { c.Accept(); return c.Checkpoint(hidden{1}) }, true},
		"panic":              {func(c *actor.Context) error { c.Accept(); panic(no) }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newAlarmRig(t, withQueues)
			r.spawnHandler(0, c.handle)
			r.offer("1", 0)
			want(t, name, r.exit("w", 1).RolledBack, c.want)
			want(t, name+": state", string(r.saved().State), "")
		})
	}
}

func TestRepeatedOffersRunHandlerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t, withQueues)
		var ids []string
		r.spawnHandler(0, func(c *actor.Context) error {
			ids = append(ids, c.MessageID())
			time.Sleep(time.Hour)
			return nil
		})
		r.fail(actor.ErrOutcomeUnknown)
		for range 3 { // during the handler, and while its result is uncommitted
			r.offer("1", 0)
			time.Sleep(40*time.Minute + time.Millisecond)
		}
		r.fail(nil)
		wantErr(t, r.do(func(c *actor.Context) error { return c.Checkpoint(7) }), nil)
		want(t, "the next write", r.outcome(), "removed, state=7 delete=false")
		r.offer("1", 0)
		r.offer("2", r.saved().Seq)
		want(t, "handled", fmt.Sprint(ids), "[1@s/sender 2@s/sender]")
	})
}

func TestRecipientWritesNothingAfterUncertainAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t, withQueues)
		r.spawnHandler(0, func(c *actor.Context) error {
			c.Accept()
			r.fail(actor.ErrOutcomeUnknown)
			c.Checkpoint(7)
			r.fail(nil)
			return nil
		})
		r.offer("1", 0)
		want(t, "exit", r.exit("w", 1).Reason, actor.Error)
		want(t, "outcome", r.outcome(), "no result")
	})
}

func TestMessageOfInitIsQueuedOnlyAfterStart(t *testing.T) {
	for failure, sends := range map[error]int{nil: 1, errors.New("no"): 0} {
		synctest.Test(t, func(t *testing.T) {
			r := newAlarmRig(t, withQueues)
			r.registry.Register(actor.New("sender", func(c *actor.Context, _ struct{}) (int, error) {
				return 0, errors.Join(c.CheckpointWith(0, actor.Send(actor.RefTo("s", "payee"), note.With(1))), failure)
			}))
			r.respawn(1, "sender")
			want(t, "queued", len(r.saved().Sends), sends)
			want(t, "in the checkpoint", r.stored() != "", sends == 0)
		})
	}
}

// The payee has handled a message whose acknowledgment was lost before the upgrade.
func TestUpgradeQueuesStoredMessagesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var upgraded atomic.Bool
		r := newAlarmRig(t, func(o *actor.Options) {
			o.Queues = func(context.Context) (bool, error) { return upgraded.Load(), nil }
		})
		r.spawn("w", 1)
		var got []int
		payee := r.spawnPayee("payee", &got, succeed)
		wantErr(t, r.do(func(c *actor.Context) error {
			defer r.fail(actor.ErrNoNode)
			return c.CheckpointWith(0, actor.Send(payee, note.With(1)))
		}), nil)
		want(t, "stored", r.stored(), "0 ")
		r.s.Kill(key("w"), 1)
		r.exit("w", 1)
		r.fail(nil)
		upgraded.Store(true)
		r.respawn(2, "worker")
		sends := r.saved().Sends
		wantErr(t, r.send(payee, 2), nil)
		sends = append(sends, r.saved().Sends...)
		want(t, "queued", len(sends), 2)
		for _, m := range sends {
			r.s.Offer(key("payee"), 1, alarm.Offer{After: r.saved().Seq, From: key("w"), Data: m.Data})
			want(t, "removed", r.saved().Handled.Name, m.Name)
		}
		want(t, "received", fmt.Sprint(got), "[1 2]")
	})
}

func TestInvalidRecipientIsRefused(t *testing.T) {
	for _, to := range []actor.Ref{{}, actor.RefTo("s", "a b"), actor.RefTo("s\xff", "a"), actor.RefTo("s//t", "a"), actor.RefTo("s", "a").PinnedTo(1)} {
		synctest.Test(t, func(t *testing.T) {
			r := newAlarmRig(t, withQueues)
			r.spawn("w", 1)
			want(t, "refused", r.send(to, 1) != nil, true)
			want(t, "queued", len(r.saved().Sends), 0)
		})
	}
}

func TestCallersNeverReadUnsavedState(t *testing.T) {
	for name, handle := range map[string]func(*actor.Context) error{
		"returned": func(c *actor.Context) error { return c.Checkpoint(hidden{1}) },
		"ignored":  func(c *actor.Context) error { c.Checkpoint(hidden{1}); return nil },
		"deferred": func(c *actor.Context) error { c.Checkpoint(hidden{1}); actor.Later[int](c)(1, nil); return nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newAlarmRig(t, withStore)
			r.spawn("w", 1)
			want(t, name+": the call fails", r.do(handle) != nil, true)
			exit := r.exit("w", 1)
			want(t, name+": exit", strings.Contains(exit.Detail, "the state was not saved") && exit.RolledBack, true)
			want(t, name+": uncounted", r.saved().Crashing, true)
		})
	}
}

func TestInitThatIgnoresFailedCheckpointServesNobody(t *testing.T) {
	for name, state := range map[string]any{"not committed": 2, "outgrows the restored state": strings.Repeat("x", actor.MaxCheckpoint)} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, func(o *actor.Options) {
				o.Keep = func(context.Context, actor.Key, actor.Incarnation, uint64, []byte) error {
					return errors.New("no leader")
				}
			})
			b := actor.New("careless", func(c *actor.Context, _ struct{}) (int, error) {
				want(t, "the checkpoint fails", c.Checkpoint(state) != nil, true)
				return 2, nil
			})
			r.registry.Register(b)
			spec := r.spec("w", 1)
			spec.Behavior, spec.State = "careless", []byte("1")
			wantErr(t, r.s.Spawn(spec), nil)
			want(t, name, strings.HasPrefix(r.exit("w", 1).Detail, "the state was not saved: "), true)
		})
	}
}

func TestFirstInitMayIgnoreUnencodableState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t, withStore)
		b := actor.New("careless", func(c *actor.Context, _ struct{}) (int, error) {
			want(t, "the checkpoint fails", c.Checkpoint(hidden{1}) != nil, true)
			return 0, nil
		})
		actor.OnCall(b, add, func(_ *actor.Context, _, n int) (int, error) { return n, nil })
		r.registry.Register(b)
		r.respawn(1, "careless")
		_, err := add.Call(t.Context(), r.s.Ref("s", "w"), 1)
		wantErr(t, err, nil)
	})
}
