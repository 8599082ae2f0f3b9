package actortest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/actors/alarm"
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
		case <-a.alive.Done():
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
	next := started(a.t, a.behavior)(begin(a.t, a.behavior, actorhost.Options{Encode: a.encode}, saved{a.latestState(), a.alarms}, a.args))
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

func (a *Actor) keepAlarms(_ context.Context, w actorhost.AlarmWrite) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.takeFailure() {
		return errCommit
	}
	if a.alarms = w.Alarms; w.State != nil {
		a.kept = w.State
	}
	if w.Handled != nil {
		a.handled = *w.Handled
	}
	if w.Delete {
		a.kept, a.restored = nil, nil
	}
	close(a.written)
	a.written = make(chan struct{})
	return nil
}

// Deliver hands the actor a new durable message, as if another actor had used [actor.Send], and waits
// until it is handled. It returns nil if the message was removed, and otherwise the reason why a cluster
// would deliver it again.
func Deliver[Q any](a *Actor, m actor.CastMessage[Q], q Q) error {
	a.t.Helper()
	value, err := m.With(q).Append([]byte{})
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%024x", deliveries.Add(1))
	data, _ := json.Marshal(alarm.Alarm{Name: name, Message: alarm.Message{Type: m.Name(), Value: value}}) // these types cannot fail
	a.system.Offer(a.ref.Key(), 1, alarm.Offer{After: math.MaxUint64, From: actor.Key{Supervisor: Supervisor, Child: "sender"}, Data: data})
	a.settle(2)
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.handled.Name != name:
		return actor.ErrGone
	case a.handled.Error != "":
		return errors.New(a.handled.Error)
	}
	return nil
}

// deliveries numbers the messages of Deliver, so that their IDs stay unique after a Restart.
var deliveries atomic.Uint64
