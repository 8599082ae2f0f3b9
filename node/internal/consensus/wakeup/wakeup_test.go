package wakeup

import (
	"testing"

	"github.com/supnode/supnode/fsm"
)

func TestOutcomeReachesOnlyCurrentWaiters(t *testing.T) {
	var w Waiters
	waiting, _ := w.Add("a")
	gone, forget := w.Add("a")
	other, _ := w.Add("b")
	forget()
	w.Complete([]fsm.Completion{{Key: "a"}, {Key: "a"}}) // the second must not block
	if len(waiting) != 1 || len(gone) != 0 || len(other) != 0 {
		t.Errorf("delivered %d, %d and %d outcomes", len(waiting), len(gone), len(other))
	}
}

func TestEventsWakeOnlyForNewEvents(t *testing.T) {
	var e Events
	e.Advance(5)
	if e.After(4) != nil {
		t.Error("waiting for an event that exists")
	}
	next := e.After(5)
	for _, id := range []uint64{5, 6} {
		e.Advance(id)
		woken := true
		select {
		case <-next:
		default:
			woken = false
		}
		if woken != (id == 6) {
			t.Errorf("at event %d: woken = %t", id, woken)
		}
	}
}
