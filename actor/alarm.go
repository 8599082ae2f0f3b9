package actor

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/actors/alarm"
)

// AlarmChange sets or cancels an alarm, or sends a durable message, in [Context.CheckpointWith].
type AlarmChange struct {
	name    string
	at      time.Time
	message *Message // nil = cancel
	to      *Ref     // set by Send
	// prepared is the result of store.prepare, if a transaction has called it.
	prepared *alarm.Alarm
}

// SetAlarm returns the change that [Context.SetAlarm] makes.
func SetAlarm(name string, at time.Time, m Message) AlarmChange {
	return AlarmChange{name: name, at: at, message: &m}
}

// CancelAlarm returns the change that [Context.CancelAlarm] makes.
func CancelAlarm(name string) AlarmChange { return AlarmChange{name: name} }

// SetAlarm durably schedules the cast m to this child, replacing any alarm with the same name. It
// returns when the cluster has committed the alarm, with the errors of [Context.Checkpoint].
//
// An alarm survives restarts, moves and node failures, and activates a passive child. It is delivered
// at least once, when [Context.Now] has reached at, and is removed after its handler has returned nil.
// After an error it is retried with backoff, and the actor keeps its state and handles other messages.
// Alarms share the size limit and the lifetime of the child's checkpoint.
//
// The type of m can change between programs like that of the state; see [Context.Restored].
func (c *Context) SetAlarm(name string, at time.Time, m Message) error {
	return c.changeAlarm(SetAlarm(name, at, m))
}

// CancelAlarm removes an alarm, if it exists. Once it has returned nil, no handler starts for that alarm.
func (c *Context) CancelAlarm(name string) error { return c.changeAlarm(CancelAlarm(name)) }

func (c *Context) changeAlarm(change AlarmChange) error {
	if c.cell.isEntity {
		return errEntity
	}
	return c.cell.changeAlarms(change)
}

// Alarm returns the time of the pending alarm with the given name.
func (c *Context) Alarm(name string) (at time.Time, ok bool) {
	s := c.cell.store()
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.pending, named(name)); i >= 0 {
		return s.pending[i].At, true
	}
	return time.Time{}, false
}

// Now returns the time that alarms follow. It is time.Now, unless a test has advanced the cluster's clock.
func (c *Context) Now() time.Time { return c.cell.slot.sys.o.Now() }

func named(name string) func(*alarm.Alarm) bool {
	return func(a *alarm.Alarm) bool { return a.Name == name }
}

func (c *cell) changeAlarms(changes ...AlarmChange) error {
	s := c.store()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.change(nil, changes, "")
}

// changed returns the alarms that result from changes. mu is held.
func (s *store) changed(changes []AlarmChange, trace string) ([]*alarm.Alarm, error) {
	next := slices.Clone(s.pending)
	for _, change := range changes {
		a, err := s.prepare(change, trace)
		if err != nil {
			return nil, err
		}
		if !isSend(change) {
			next = slices.DeleteFunc(next, named(change.name))
		}
		if a != nil {
			next = append(next, a)
		}
	}
	slices.SortStableFunc(next, func(x, y *alarm.Alarm) int { return x.At.Compare(y.At) })
	return next, nil
}

// prepare returns the alarm or durable message that a change adds, or nil. mu is held.
func (s *store) prepare(change AlarmChange, trace string) (a *alarm.Alarm, err error) {
	switch {
	case change.prepared != nil, change.message == nil:
		return change.prepared, nil
	case isSend(change):
		if a, err = s.newMessage(*change.to, *change.message); err != nil {
			return nil, fmt.Errorf("cannot send a durable message to %s: %w", *change.to, err)
		}
		a.Trace = trace
	default:
		if a, err = s.cell.newAlarm(change); err != nil {
			return nil, fmt.Errorf("cannot set the alarm %q: %w", clipped(change.name), err)
		}
	}
	return a, nil
}

func (c *cell) newAlarm(change AlarmChange) (*alarm.Alarm, error) {
	if why := badName(change.name); why != "" {
		return nil, errors.New(why)
	}
	if _, err := change.at.UTC().MarshalText(); err != nil {
		return nil, err
	}
	m, err := pack(*change.message)
	if err == nil {
		_, err = c.unpack(m) // otherwise it would be retried forever
	}
	return &alarm.Alarm{Name: change.name, At: change.at.UTC(), Message: m}, err
}

// cancelAlarm is the call with which a node cancels an alarm for an operator. The reply tells whether
// the alarm existed.
var cancelAlarm = DefineCall[string, bool](alarm.CancelType)

// ExpireAlarm makes a pending alarm of a local incarnation due, and reports whether there was one. It
// is for tests.
func (s *System) ExpireAlarm(k Key, inc Incarnation, name string) bool {
	c := s.find(k, inc)
	if c == nil {
		return false
	}
	st := c.store()
	st.mu.Lock()
	defer st.mu.Unlock()
	i := slices.IndexFunc(st.pending, named(name))
	if i < 0 {
		return false
	}
	due := *st.pending[i]
	due.Retry = time.Unix(0, 0)
	st.pending[i] = &due
	st.arm()
	return true
}

// ClockStepped makes all alarms follow a step of Options.Now.
func (s *System) ClockStepped() {
	for _, c := range s.allCells() {
		c.mu.Lock()
		hasStore := c.more != nil && c.more.store != nil
		c.mu.Unlock()
		if hasStore {
			c.store().rearm()
		}
	}
}
