package entity_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
	"github.com/supnode/supnode/actor/entity"
)

type (
	shelf struct{ Items map[string]int }
	store struct {
		shelf
		Shelves map[string]shelf
		Rings   []int // the attempt of each delivery that has succeeded
		Peer    actor.Ref
	}
)

var (
	ring    = actor.DefineCast[int]("ring") // fails before the given attempt
	unknown = actor.DefineCast[int]("unknown")
	runNext = actor.DefineCall[struct{}, struct{}]("run_next")
)

// A shop is an entity in which a test runs functions as handlers.
type shop struct {
	*actortest.Actor
	kind *entity.Kind[store]
	next func(*entity.Tx[store]) error
}

func startShop(t *testing.T, args ...any) *shop {
	s := &shop{kind: entity.New[store]("shop")}
	s.kind.OnCall(runNext, func(tx *entity.Tx[store], q struct{}) (struct{}, error) { return q, s.next(tx) })
	s.kind.OnCast(ring, func(tx *entity.Tx[store], from int) error {
		tx.State.Rings = append(tx.State.Rings, tx.Attempt())
		if tx.Attempt() < from {
			panic("too early")
		}
		return nil
	})
	s.Actor = actortest.Start(t, s.kind, args...)
	return s
}

func (s *shop) run(h func(*entity.Tx[store])) error {
	s.next = func(tx *entity.Tx[store]) error { h(tx); return nil }
	_, err := actortest.Call(s.Actor, runNext, struct{}{})
	return err
}

func (s *shop) mustRun(t *testing.T, h func(*entity.Tx[store])) {
	t.Helper()
	if err := s.run(h); err != nil {
		t.Fatal(err)
	}
}

func (s *shop) wantRings(t *testing.T, want ...int) {
	t.Helper()
	var saved store
	s.Kept(&saved)
	if diff := cmp.Diff(want, saved.Rings); diff != "" {
		t.Errorf("the saved attempts (-want +got):\n%s", diff)
	}
}

func TestEachHandlerGetsItsOwnStateWithMaps(t *testing.T) {
	s, shared := startShop(t, actortest.Key("ann@example.com")), map[string]shelf{"top": {}}
	var leaked *entity.Tx[store]
	s.mustRun(t, func(tx *entity.Tx[store]) { tx.State, leaked = store{}, tx })
	if s.Kept(new(store)) {
		t.Error("a handler that has only dropped empty maps wrote a checkpoint")
	}
	s.mustRun(t, func(tx *entity.Tx[store]) {
		tx.State.Items[tx.Key()]++
		tx.State.Shelves, tx.State.Peer = shared, s.kind.Ref(tx, "bob")
	})
	s.Actor = s.Restart()
	s.mustRun(t, func(tx *entity.Tx[store]) {
		tx.State.Shelves["top"].Items["jam"]++
		if tx.State.Items["ann@example.com"] != 1 || tx.State.Peer != s.kind.Ref(tx, "bob") {
			t.Errorf("the state after a restart is %+v", tx.State)
		}
	})
	if shared["top"].Items != nil {
		t.Errorf("the program's map has changed to %v", shared)
	}
	if err := s.run(func(*entity.Tx[store]) { leaked.CancelAlarm("a") }); err == nil || !strings.Contains(err.Error(), "after its handler") {
		t.Errorf("using an earlier transaction: error %v, want a panic", err)
	}
}

func TestAlarmIsRetriedAndTakesEffectOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.mustRun(t, func(tx *entity.Tx[store]) {
			at := tx.Now().Add(time.Minute)
			tx.SetAlarm("a", at, ring.With(3))
			if got, ok := tx.Alarm("a"); !ok || !got.Equal(at) {
				t.Errorf("Alarm = %v, %t in the transaction that has set it to %v", got, ok, at)
			}
		})
		time.Sleep(time.Hour)
		s.Actor = s.Restart()
		time.Sleep(time.Hour)
		s.wantRings(t, 3)
		if left := s.Alarms(); len(left) > 0 {
			t.Errorf("the alarms %v are left", left)
		}
	})
}

func TestFailedCommitKeepsTheAlarmAndTheMessage(t *testing.T) {
	s := startShop(t)
	s.mustRun(t, func(tx *entity.Tx[store]) { tx.SetAlarm("a", tx.Now().Add(time.Hour), ring.With(0)) })
	s.FailCommit()
	s.FireAlarm("a")
	s.Actor = s.Restart()
	s.FailCommit()
	if actortest.Deliver(s.Actor, ring, 0) == nil {
		t.Error("a message was removed although its commit had failed")
	}
	s.Actor = s.Restart()
	s.FireAlarm("a")
	s.wantRings(t, 1)
}

func TestFailedCastLeavesTheEntityRunning(t *testing.T) {
	s := startShop(t)
	if err := errors.Join(actortest.Cast(s.Actor, ring, 2), actortest.Cast(s.Actor, ring, 1)); err != nil {
		t.Fatal(err)
	}
	s.wantRings(t, 1)
}

func TestInvalidChangeFailsItsTransaction(t *testing.T) {
	s := startShop(t)
	for what, change := range map[string]func(*entity.Tx[store]){
		"a long key":      func(tx *entity.Tx[store]) { tx.Send(s.kind.Ref(tx, strings.Repeat("/", 94)), ring.With(0)) },
		"an alarm's name": func(tx *entity.Tx[store]) { tx.SetAlarm("", tx.Now(), ring.With(0)) },
		"an alarm's time": func(tx *entity.Tx[store]) { tx.SetAlarm("a", tx.Now().AddDate(10_000, 0, 0), ring.With(0)) },
	} {
		err := s.run(func(tx *entity.Tx[store]) { tx.State.Rings = []int{1}; change(tx) })
		if !errors.As(err, new(*actor.HandlerError)) {
			t.Errorf("%s: error %v, want a HandlerError", what, err)
		}
	}
	s.mustRun(t, func(tx *entity.Tx[store]) {
		c := actor.From(tx.Context())
		if c.Checkpoint(1) == nil || c.Delete() == nil || c.SetAlarm("a", c.Now(), ring.With(0)) == nil {
			t.Error("a handler has written outside its transaction")
		}
	})
	s.wantRings(t)
}

func TestSendRefusesATypeWithoutAHandler(t *testing.T) {
	if err := entity.Send(t.Context(), startShop(t).Ref(), unknown.With(0)); !errors.Is(err, actor.ErrUnhandled) {
		t.Errorf("error %v, want ErrUnhandled", err)
	}
}

type wallet struct{ Cents int }

func (*wallet) StateVersion() int { return 1 }

func (w *wallet) MigrateState(_ int, old json.RawMessage) error {
	var v0 struct{ Euros int }
	err := json.Unmarshal(old, &v0)
	w.Cents = 100 * v0.Euros
	return err
}

func TestMigrationIsSavedByTheFirstChange(t *testing.T) {
	add := actor.DefineCall[int, int]("add")
	wallets := entity.New[wallet]("wallets")
	wallets.OnCall(add, func(tx *entity.Tx[wallet], cents int) (int, error) {
		tx.State.Cents += cents
		return tx.State.Cents, nil
	})
	a := actortest.Resume(t, wallets, struct{ Euros int }{2})
	for _, cents := range []int{0, 1, 1} {
		if _, err := actortest.Call(a, add, cents); err != nil || a.Kept(new(wallet)) != (cents > 0) {
			t.Errorf("adding %d: error %v, and a checkpoint: %t", cents, err, a.Kept(new(wallet)))
		}
		a = a.Restart()
	}
	if got, err := actortest.Call(a, add, 0); got != 202 {
		t.Errorf("the wallet has %d cents (error %v), want 202", got, err)
	}
}

func TestNewRefusesAStateThatWouldLoseData(t *testing.T) {
	type inner struct{ hidden int }
	type accepted struct {
		At    time.Time
		Cache inner `json:"-"`
	}
	_ = inner{}.hidden
	for want, create := range map[string]func(){
		"field hidden": func() { entity.New[map[string][]*inner]("a") },
		"begin as nil": func() { entity.New[*wallet]("a") },
		"<nil>":        func() { entity.New[accepted]("a") },
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("New panicked with %q, want %q", got, want)
				}
			}()
			create()
		}()
	}
}
