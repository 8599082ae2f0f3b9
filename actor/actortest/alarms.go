package actortest

import (
	"context"
	"slices"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/alarm"
)

// Alarms returns the times of the actor's committed alarms, by name.
func (a *Actor) Alarms() map[string]time.Time {
	a.t.Helper()
	times := map[string]time.Time{}
	pending, _ := a.committed()
	for _, x := range pending {
		if !x.IsMessage() {
			times[x.Name] = x.At
		}
	}
	return times
}

// committed returns the committed alarms, and a channel that is closed when they are next written.
func (a *Actor) committed() ([]*alarm.Alarm, <-chan struct{}) {
	a.t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	pending, err := alarm.Decode(a.alarms)
	if err != nil {
		a.t.Fatalf("cannot decode the alarms: %s", err)
	}
	return pending, a.written
}

// awaitDeliveries waits until each durable message was delivered or waits for a retry.
func (a *Actor) awaitDeliveries() {
	for {
		pending, written := a.committed()
		if !slices.ContainsFunc(alarm.Ready(pending), func(x *alarm.Alarm) bool { return x.IsMessage() && x.Attempts == 0 }) {
			return
		}
		select {
		case <-written:
		case <-a.over:
			return
		}
	}
}

// FireAlarm delivers a pending alarm now and waits until it is handled. It fails the test if there is
// none with that name. Alarms also fire when they are due.
func (a *Actor) FireAlarm(name string) {
	a.t.Helper()
	if !a.system.ExpireAlarm(a.ref.Key(), 1, name) {
		a.t.Fatalf("the actor has no alarm %q", name)
	}
	a.settle(2)
}

// Restart stops the actor if it is running, and returns a new one that starts from its checkpoint and
// alarms, as after a move or passivation. It fails the test if init fails.
func (a *Actor) Restart() *Actor {
	a.t.Helper()
	a.Stop()
	next := started(a.t, a.behavior)(begin(a.t, a.behavior, actor.Options{Encode: a.encode}, saved{a.latestState(), a.alarms}, a.args))
	next.mu.Lock()
	defer next.mu.Unlock()
	if next.kept == nil {
		next.kept = a.kept
	}
	return next
}

// latestState returns the checkpoint that the next incarnation restores.
func (a *Actor) latestState() []byte {
	if a.kept != nil {
		return a.kept
	}
	return a.restored
}

func (a *Actor) keepAlarms(_ context.Context, w actor.AlarmWrite) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.alarms = w.Alarms; w.State != nil {
		a.kept = w.State
	}
	if w.Delete {
		a.kept, a.restored = nil, nil
	}
	close(a.written)
	a.written = make(chan struct{})
	return nil
}
