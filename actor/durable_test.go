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
)

// spawnPayee starts an actor that appends each note to got, once. before may fail an attempt first.
func (r *alarmRig) spawnPayee(id string, got *[]int, before func(*actor.Context) error) actor.Ref {
	b := actor.New(id, func(*actor.Context, struct{}) (*actor.Inbox, error) { return new(actor.Inbox), nil })
	actor.OnCast(b, note, func(c *actor.Context, inbox *actor.Inbox, n int) error {
		if !inbox.Accept(c) {
			return nil
		}
		c.Accept() // a program that is migrating calls both, and this must not cancel the Inbox's undo
		if err := before(c); err != nil {
			return err
		}
		*got = append(*got, n)
		return nil
	})
	r.registry.Register(b)
	wantErr(r.t, r.s.Spawn(actor.Spec{Key: key(id), Incarnation: 1, Behavior: id}), nil)
	return r.s.Ref("s", id)
}

func (r *alarmRig) send(to actor.Ref, n int) error {
	return r.do(func(c *actor.Context) error { return c.CheckpointWith(n, actor.Send(to, note.With(n))) })
}

func succeed(*actor.Context) error { return nil }

func TestDurableMessagesAreRetriedInOrderPerRecipient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		r.spawn("w", 1)
		var toSlow, toFast []int
		var ids []string
		recovers := in(time.Minute)
		slow := r.spawnPayee("slow", &toSlow, func(c *actor.Context) error {
			if ids = append(ids, c.MessageID()); time.Now().Before(recovers) {
				return errors.New("not now")
			}
			return nil
		})
		fast := r.spawnPayee("fast", &toFast, succeed)
		wantErr(t, errors.Join(r.send(slow, 1), r.send(slow, 2), r.send(fast, 3)), nil)
		want(t, "stored", r.stored(), "1 not now, 0 ")
		want(t, "wake time", r.saved().Due, in(time.Second).UnixMilli())
		want(t, "other recipient", fmt.Sprint(toFast), "[3]")
		err := r.do((*actor.Context).Delete)
		want(t, "deletion is refused", err != nil && strings.Contains(err.Error(), "s/slow is not delivered"), true)

		time.Sleep(2 * time.Minute)
		want(t, "stored", r.stored(), "")
		want(t, "received", fmt.Sprint(toSlow), "[1 2]")
		want(t, "same ID in each attempt", ids[0] == ids[6] && ids[6] != ids[7], true)
	})
}

func TestInboxIgnoresMessagesThatArriveAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		r.spawn("w", 1)
		var got []int
		payee := r.spawnPayee("payee", &got, succeed)
		wantErr(t, r.do(func(c *actor.Context) error {
			defer r.fail(actor.ErrNoNode) // the acknowledgments are never committed
			return c.CheckpointWith(0, actor.Send(payee, note.With(1)), actor.Send(payee, note.With(2)))
		}), nil)
		want(t, "stored", r.stored(), "0 , 0 ")
		r.s.Kill(key("w"), 1)
		r.exit("w", 1)
		r.fail(nil)
		r.respawn(2, "worker")
		wantErr(t, r.send(payee, 3), nil)
		want(t, "stored", r.stored(), "")
		want(t, "received", fmt.Sprint(got), "[1 2 3]")
	})
}

// The cluster may hold the new state and its message, so no later write may separate them.
func TestSenderWritesNothingAfterFailedCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t, withStore)
		r.spawn("w", 1)
		var got []int
		payee := r.spawnPayee("payee", &got, succeed)
		r.fail(actor.ErrOutcomeUnknown)
		wantErr(t, r.do(func(c *actor.Context) error {
			wantErr(t, c.CheckpointWith(1, actor.Send(payee, note.With(1))), actor.ErrOutcomeUnknown)
			r.fail(nil)
			return c.Checkpoint(1)
		}), actor.ErrStale)
		want(t, "exit", r.exit("w", 1).Reason, actor.Error)
		want(t, "writes", r.saved().Seq, 0)
		want(t, "received", len(got), 0)
	})
}

func TestSenderThatMayEndCannotSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t, withStore)
		transient := r.spec("w", 1)
		transient.MayEnd = true
		wantErr(t, r.s.Spawn(transient), nil)
		want(t, "refused", r.send(actor.RefTo("s", "payee"), 1) != nil, true)
		want(t, "exit", strings.Contains(r.exit("w", 1).Detail, "must be a permanent child"), true)
		want(t, "state", string(r.saved().State), "")
	})
}

func TestFullOutboxIsNoCountedCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		r.spawn("w", 1)
		sent := 0
		for r.send(actor.RefTo("s", "missing"), sent) == nil {
			sent++
		}
		want(t, "exit", strings.Contains(r.exit("w", 1).Detail, "the limit is"), true)
		want(t, "announced", r.saved().Crashing, true)
		want(t, "kept", strings.Count(r.stored(), ",")+1, sent)
		want(t, fmt.Sprint("room for ", sent), sent > 300, true)
	})
}

func TestNothingIsHandledOrSavedAfterDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t, withStore)
		w := r.spawn("w", 1)
		r.cast(w, func(c *actor.Context) error {
			time.Sleep(time.Second) // a call is queued meanwhile
			wantErr(t, c.Delete(), nil)
			wantErr(t, c.Checkpoint(1), actor.ErrStale)
			return nil
		})
		_, err := add.Call(context.Background(), w.PinnedTo(1), 1)
		wantErr(t, err, actor.ErrStale)
		want(t, "exit", r.exit("w", 1).Reason, actor.Normal)
		want(t, "deleted", r.saved().Delete, true)
	})
}

func TestHandlerChangesItsOwnAlarm(t *testing.T) {
	for name, handle := range map[string]func(c *actor.Context, tries int) (again bool, err error){
		"set to the past": func(c *actor.Context, tries int) (bool, error) {
			if tries == 3 {
				return false, nil
			}
			return true, c.SetAlarm("0", time.Time{}, note.With(0))
		},
		"cancel and fail": func(c *actor.Context, _ int) (bool, error) {
			return false, errors.Join(c.CancelAlarm("0"), actor.ErrBusy)
		},
		"send to itself": func(c *actor.Context, tries int) (bool, error) {
			if tries == 3 {
				return false, nil
			}
			return true, c.CheckpointWith(0, actor.Send(c.Self(), note.With(0)))
		},
		"delete": func(c *actor.Context, _ int) (bool, error) { return false, c.Delete() },
	} {
		synctest.Test(t, func(t *testing.T) {
			r, tries, again := newAlarmRig(t), 0, true
			r.spawnHandler(1, func(c *actor.Context) (err error) {
				want(t, name+": expected", again, true)
				tries++
				again, err = handle(c, tries)
				return err
			})
			want(t, name+": stored", r.stored(), "")
			time.Sleep(time.Hour)
			want(t, name+": pending", again, false)
			want(t, name+": deleted", r.saved().Delete, name == "delete")
		})
	}
}

func TestMessagesOfInitAndTerminateWaitForRunningSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAlarmRig(t)
		var got []int
		payee := r.spawnPayee("payee", &got, succeed)
		b := actor.New("sender", func(c *actor.Context, _ struct{}) (int, error) {
			err := c.CheckpointWith(0, actor.Send(payee, note.With(1)))
			time.Sleep(time.Second)
			want(t, "received during init", len(got), 0)
			return 0, err
		})
		actor.OnTerminate(b, func(c *actor.Context, _ int, _ actor.Reason) {
			wantErr(t, c.CheckpointWith(0, actor.Send(payee, note.With(2))), nil)
		})
		r.registry.Register(b)
		r.respawn(1, "sender")
		time.Sleep(time.Minute)
		r.s.Stop(key("w"), 1, time.Minute)
		r.exit("w", 1)
		want(t, "wake time", r.saved().Due, time.Now().UnixMilli())
		r.respawn(2, "worker")
		want(t, "stored", r.stored(), "")
		want(t, "received", fmt.Sprint(got), "[1 2]")
	})
}

// The message arrives again, so Terminate must not save its effect without its entry in the Inbox.
func TestTerminateSavesNothingAfterCrashOnAcceptedMessage(t *testing.T) {
	for name, crash := range map[string]func(*actor.Context) error{
		"failed checkpoint": func(c *actor.Context) error { return c.Checkpoint(hidden{1}) },
		"panic":             func(*actor.Context) error { panic("no") },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newAlarmRig(t, withStore)
			r.spawn("w", 1)
			var saved error
			b := actor.New("payee", func(*actor.Context, struct{}) (*actor.Inbox, error) { return new(actor.Inbox), nil })
			actor.OnCast(b, note, func(c *actor.Context, inbox *actor.Inbox, _ int) error {
				inbox.Accept(c)
				return crash(c)
			})
			actor.OnTerminate(b, func(c *actor.Context, inbox *actor.Inbox, _ actor.Reason) { saved = c.Checkpoint(inbox) })
			r.registry.Register(b)
			wantErr(t, r.s.Spawn(actor.Spec{Key: key("payee"), Incarnation: 1, Behavior: "payee"}), nil)
			wantErr(t, r.send(r.s.Ref("s", "payee"), 1), nil)
			want(t, name+": exit", r.exit("payee", 1).Reason, actor.Error)
			want(t, name+": checkpoint in Terminate", saved, actor.ErrStale)
		})
	}
}
