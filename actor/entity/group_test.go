package entity_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/entity"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/supervisor"
)

// A step tells the handler what to do. Its reply is the number of steps that have changed the state.
type step struct {
	ID          int
	Writes      bool
	Pad, Send   int // bytes in the state, and in a message to the key with the step's ID
	Set, Cancel string
	UsesContext bool
	Ends        string // "error", "panic", "bad state", "bad message" or "bad reply"
}

type journal struct {
	IDs []int
	Pad string
	Any any
}

var (
	perform = actor.DefineCall[step, any]("perform")
	letter  = actor.DefineCast[any]("letter")
)

// A disk is the cluster of one entity, whose commits the test releases.
type disk struct {
	t       *testing.T
	system  *actorhost.System
	ref     actor.Ref
	verdict chan error

	mu       sync.Mutex // guards what follows
	state    journal
	alarms   []string
	sent     []string
	commits  int
	revealed []int // the steps that have got a live context
}

func startJournal(t *testing.T) *disk {
	d := &disk{t: t, verdict: make(chan error)}
	kind := entity.New[journal]("journal")
	kind.OnCast(letter, func(*entity.Tx[journal], any) error { return nil })
	kind.OnCall(perform, func(tx *entity.Tx[journal], s step) (any, error) {
		if s.UsesContext && tx.Context().Err() == nil {
			d.reveal(s.ID, len(tx.State.IDs))
		}
		if s.Writes {
			tx.State.IDs, tx.State.Pad = append(tx.State.IDs, s.ID), strings.Repeat("x", s.Pad)
		}
		if s.Send > 0 {
			tx.Send(kind.Ref(tx, fmt.Sprint(s.ID)), letter.With(strings.Repeat("x", s.Send)))
		}
		if s.Set != "" {
			tx.SetAlarm(s.Set, tx.Now().Add(time.Hour), letter.With(nil))
		}
		tx.CancelAlarm(s.Cancel)
		switch s.Ends {
		case "error":
			return nil, errors.New("refused")
		case "panic":
			panic("a bug")
		case "bad state":
			tx.State.Any = 1
		case "bad message":
			tx.Send(kind.Ref(tx, "a"), letter.With(make(chan int)))
		case "bad reply":
			return make(chan int), nil
		}
		return len(tx.State.IDs), nil
	})
	registry := actor.NewRegistry()
	registry.Register(kind)
	d.system = actor.NewSystem(actorhost.Options{
		Registry: registry, Logger: slog.New(slog.DiscardHandler), CallTimeout: -1,
		Queues:     func(context.Context) (bool, error) { return true, nil },
		KeepAlarms: func(ctx context.Context, w actorhost.AlarmWrite) error { return d.write(ctx, w, true) },
		Keep: func(ctx context.Context, _ actor.Key, _ actor.Incarnation, _ uint64, state []byte) error {
			return d.write(ctx, actorhost.AlarmWrite{State: state}, false)
		},
	})
	t.Cleanup(d.system.Close)
	d.ref = d.system.Ref("journal", "a")
	if err := d.system.Spawn(actorhost.Spec{Key: d.ref.Key(), Incarnation: 1, Behavior: "journal"}); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return d
}

func (d *disk) write(ctx context.Context, w actorhost.AlarmWrite, hasAlarms bool) error {
	if w.State == nil {
		return nil // the announcement of a rollback
	}
	select {
	case err := <-d.verdict:
		if err != nil {
			return err
		}
	case <-ctx.Done():
		return ctx.Err()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.commits++
	for _, m := range w.Sends {
		d.sent = append(d.sent, m.To.Key().Child)
	}
	if alarms, _ := alarm.Decode(w.Alarms); hasAlarms {
		d.alarms = nil
		for _, a := range alarms {
			d.alarms = append(d.alarms, a.Name)
		}
	}
	return json.Unmarshal(w.State, &d.state)
}

// reveal fails the test if a step shows the outside more changes than are committed.
func (d *disk) reveal(id, changes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.revealed = append(d.revealed, id)
	if changes > len(d.state.IDs) {
		d.t.Errorf("step %d has revealed %d changes, but only %d are committed", id, changes, len(d.state.IDs))
	}
}

// call queues a step, and returns the channel of its error.
func (d *disk) call(s step, wantReply int) <-chan error {
	result := make(chan error, 1)
	go func() {
		reply, err := perform.Call(d.t.Context(), d.ref, s)
		if err == nil {
			d.reveal(s.ID, reply.(int))
			if reply != wantReply {
				err = fmt.Errorf("the reply is %v, want %d", reply, wantReply)
			}
		}
		result <- err
	}()
	synctest.Wait()
	return result
}

// release lets commits succeed until the entity is idle.
func (d *disk) release() {
	for {
		synctest.Wait()
		select {
		case d.verdict <- nil:
		default:
			return
		}
	}
}

func randomStep(r *rand.Rand, id int) step {
	name := func() string { return []string{"", "", "a", "b", "c"}[r.IntN(5)] }
	s := step{ID: id, Writes: r.IntN(4) > 0, Set: name(), Cancel: name(), UsesContext: r.IntN(20) == 0}
	s.Pad = []int{0, 0, 0, 0, 0, 0, 30_000, 70_000}[r.IntN(8)]
	s.Send = []int{0, 0, 0, 1, 1, 1, 10_000, 40_000}[r.IntN(8)]
	if r.IntN(4) == 0 {
		s.Ends = []string{"error", "panic", "bad state", "bad message", "bad reply"}[r.IntN(5)]
	}
	return s
}

func TestGroupsMatchASequentialModel(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			r, d := rand.New(rand.NewPCG(seed, 0)), startJournal(t)
			var want journal
			var sent []string
			alarms, id := map[string]bool{}, 0
			for range 4 {
				var checks []func()
				for range r.IntN(40) {
					id++
					s, pad := randomStep(r, id), len(want.Pad)
					if s.Writes {
						pad = s.Pad
					}
					tooLarge := s.Ends == "" && pad+s.Send*4/3 > actor.MaxCheckpoint // a message is stored in base64
					fails := tooLarge || s.Ends != ""
					if !fails && s.Writes {
						want.IDs, want.Pad = append(want.IDs, id), strings.Repeat("x", pad)
					}
					if !fails && s.Send > 0 {
						sent = append(sent, fmt.Sprint(id))
					}
					if !fails {
						alarms[s.Set] = true
						delete(alarms, s.Cancel)
						delete(alarms, "")
					}
					result := d.call(s, len(want.IDs))
					checks = append(checks, func() {
						err := <-result
						if fails != errors.As(err, new(*actor.HandlerError)) || fails != (err != nil) || tooLarge && !errors.Is(err, entity.ErrTooLarge) {
							t.Errorf("seed %d: %+v ended with %v, want a failure: %t", seed, s, err, fails)
						}
					})
				}
				d.release()
				for _, check := range checks {
					check()
				}
				slices.Sort(d.alarms)
				got := []any{d.state.IDs, len(d.state.Pad), d.sent, d.alarms}
				if diff := cmp.Diff([]any{want.IDs, len(want.Pad), sent, slices.Sorted(maps.Keys(alarms))}, got, cmpopts.EquateEmpty()); diff != "" {
					t.Fatalf("seed %d: the committed steps, padding, messages and alarms (-want +got):\n%s", seed, diff)
				}
			}
		})
	}
}

func TestQueuedCallsShareACommitAndReadsNeedNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := startJournal(t)
		for i := range 301 {
			d.call(step{ID: i, Writes: true}, i+1)
		}
		d.release()
		if err := <-d.call(step{Cancel: "missing"}, 301); err != nil || d.commits != 3 {
			t.Errorf("one call, 300 queued ones and a read took %d commits (error %v), want 3", d.commits, err)
		}
	})
}

func TestNothingLeavesBeforeItsCommit(t *testing.T) {
	for outcome, verdict := range map[string]error{
		"unknown": errors.New("no leader"),
		"refused": &supervisor.Problem{Code: supervisor.CodeQuotaExceeded, Detail: "the quota is used up"},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := startJournal(t)
			first := d.call(step{ID: 1, Writes: true}, 1)
			var group []<-chan error
			for _, s := range []step{{Writes: true, Send: 1}, {}, {Ends: "error"}, {UsesContext: true, Writes: true}} {
				group = append(group, d.call(s, 2))
			}
			d.verdict <- nil
			if err := <-first; err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			for i, result := range group {
				if len(result) > 0 {
					t.Fatalf("call %d was answered while its commit was blocked: %v", i, <-result)
				}
			}
			d.verdict <- verdict
			for i, result := range group {
				err := <-result
				unanswered, ok := errors.AsType[*actor.NoAnswerError](err)
				unknown := outcome == "unknown"
				if !ok || errors.As(err, new(*actor.HandlerError)) ||
					errors.Is(err, actor.ErrOutcomeUnknown) != unknown || unanswered.Begun != unknown {
					t.Errorf("call %d of a commit that is %s ended with %v", i, outcome, err)
				}
			}
			synctest.Wait()
			if running := d.system.Stats().Actors; running > 0 || !slices.Equal(d.revealed, []int{1}) {
				t.Errorf("after the failure, %d entities run and the steps %v have shown the state, want 0 and [1]", running, d.revealed)
			}
		})
	}
}

func TestStopCommitsTheOpenGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := startJournal(t)
		d.call(step{Writes: true}, 1)
		last := d.call(step{Writes: true}, 2)
		d.system.Stop(d.ref.Key(), 1, time.Minute)
		d.release()
		if err := <-last; err != nil {
			t.Errorf("a call that was queued before a stop ended with %v", err)
		}
	})
}
