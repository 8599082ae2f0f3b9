package actor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/actor/internal/stored"
)

const (
	// alarmRetry is the delay before the removal of a delivered alarm is committed again.
	alarmRetry = time.Second
	// maxAlarmSleep is how long a timer is trusted to follow the wall clock.
	maxAlarmSleep = 10 * time.Minute
)

// AlarmChange sets or cancels an alarm in [Context.CheckpointWith].
type AlarmChange struct {
	name    string
	at      time.Time
	message *Message // nil = cancel
}

// SetAlarm returns the change that [Context.SetAlarm] makes.
func SetAlarm(name string, at time.Time, m Message) AlarmChange { return AlarmChange{name, at, &m} }

// CancelAlarm returns the change that [Context.CancelAlarm] makes.
func CancelAlarm(name string) AlarmChange { return AlarmChange{name: name} }

// SetAlarm durably schedules the cast m to this child, replacing any alarm with the same name. It
// returns when the cluster has committed the alarm, with the errors of [Context.Checkpoint].
//
// An alarm survives restarts, moves and node failures, and activates a passive child. It is delivered
// at least once, when the clock of the child's node has reached at, and is removed after its handler
// has returned nil. Alarms share the size limit and the lifetime of the child's checkpoint.
func (c *Context) SetAlarm(name string, at time.Time, m Message) error {
	return c.cell.changeAlarms(nil, SetAlarm(name, at, m))
}

// CancelAlarm removes an alarm, if it exists. Once it has returned nil, no handler starts for that alarm.
func (c *Context) CancelAlarm(name string) error { return c.cell.changeAlarms(nil, CancelAlarm(name)) }

// CheckpointWith is like [Context.Checkpoint], and changes alarms in the same commit. A handler that
// cancels its own alarm this way changes the state exactly once.
func (c *Context) CheckpointWith(state any, changes ...AlarmChange) error {
	if len(changes) == 0 {
		return c.Checkpoint(state)
	}
	b, err := c.cell.encodeState(state)
	if err != nil {
		return err
	}
	return c.cell.changeAlarms(b, changes...)
}

// Alarm returns the time of the pending alarm with the given name.
func (c *Context) Alarm(name string) (at time.Time, ok bool) {
	a := c.cell.alarms()
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := slices.IndexFunc(a.pending, named(name)); i >= 0 {
		return a.pending[i].At, true
	}
	return time.Time{}, false
}

// AlarmWrite replaces all alarms of a child. See Options.KeepAlarms.
type AlarmWrite struct {
	Key         Key
	Incarnation Incarnation
	Seq         uint64 // shares its order with that of Options.Keep
	State       []byte // a checkpoint to commit with them, or nil
	Alarms      []byte // for Spec.Alarms; nil if there are none
	Due         int64  // when a passive child must be activated, in Unix milliseconds
}

// alarms holds the alarms of an incarnation. Only it changes them, so it fires them without asking
// the cluster, and a canceled alarm cannot be in transit.
type alarms struct {
	cell *cell

	mu      sync.Mutex      // guards what follows; held during commits, and acquired before cell.mu
	pending []*stored.Alarm // earliest first; the elements are immutable
	unsaved bool            // the cluster may hold other alarms than pending
	disarm  func()          // cancels the timer; may be nil
}

// alarmDue is the message of the timer.
var alarmDue = DefineCast[struct{}]("actor.alarm")

func named(name string) func(*stored.Alarm) bool {
	return func(a *stored.Alarm) bool { return a.Name == name }
}

func (c *cell) alarms() *alarms {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.extra()
	if m.alarms == nil {
		m.alarms = &alarms{cell: c}
	}
	return m.alarms
}

func (c *cell) changeAlarms(state []byte, changes ...AlarmChange) error {
	a := c.alarms()
	a.mu.Lock()
	defer a.mu.Unlock()
	next := slices.Clone(a.pending)
	for _, change := range changes {
		next = slices.DeleteFunc(next, named(change.name))
		if change.message == nil {
			continue
		}
		alarm, err := c.newAlarm(change)
		if err != nil {
			return fmt.Errorf("cannot set the alarm %q: %w", clipped(change.name), err)
		}
		next = append(next, alarm)
	}
	slices.SortStableFunc(next, func(x, y *stored.Alarm) int { return x.At.Compare(y.At) })
	if state == nil && !a.unsaved && slices.Equal(next, a.pending) {
		return nil
	}
	defer a.arm()
	return a.save(state, next)
}

func (c *cell) newAlarm(change AlarmChange) (*stored.Alarm, error) {
	m := *change.message
	mustDefine(m.def)
	if why := badName(change.name); why != "" {
		return nil, errors.New(why)
	}
	if m.def.call {
		return nil, fmt.Errorf("alarms can only send casts, but %q is a call", m.def.name)
	}
	value, err := m.Append([]byte{})
	if err != nil {
		return nil, err
	}
	alarm := &stored.Alarm{Name: change.name, At: change.at.UTC(), Type: m.def.name, Value: value}
	_, err = c.messageOf(alarm) // otherwise the child would wait forever for a program that can
	return alarm, err
}

func (c *cell) messageOf(alarm *stored.Alarm) (Message, error) {
	return c.slot.sys.decode(c, Incoming{Type: alarm.Type, Wire: alarm.Value}, false)
}

// save commits next and, if it is not nil, state. mu is held.
func (a *alarms) save(state []byte, next []*stored.Alarm) error {
	c, keep := a.cell, a.cell.slot.sys.o.KeepAlarms
	data, err := stored.EncodeAlarms(next)
	switch size := len(state) + len(data); {
	case err != nil:
		return fmt.Errorf("cannot encode the alarms: %w", err)
	case size > MaxCheckpoint:
		return fmt.Errorf("the checkpoint and its %d alarms have %d bytes and the limit is %d; spread them over more actors", len(next), size, MaxCheckpoint)
	case keep == nil:
		return ErrNotKept
	}
	w := AlarmWrite{Key: c.slot.key, Incarnation: c.inc, State: state, Alarms: data}
	if len(next) > 0 {
		w.Due = next[0].At.UnixMilli()
	}
	err = c.commit(func(ctx context.Context, seq uint64) error {
		w.Seq = seq
		return keep(ctx, w)
	})
	if a.unsaved = err != nil; err == nil {
		a.pending = next
	}
	return err
}

// arm sets the timer for the earliest alarm. mu is held.
func (a *alarms) arm() {
	if a.disarm != nil {
		a.disarm()
	}
	a.disarm = nil
	if len(a.pending) == 0 {
		return
	}
	if d := time.Until(a.pending[0].At); d <= maxAlarmSleep {
		a.disarm = a.cell.sendIn(d, 0, alarmDue.With(struct{}{}))
		return
	}
	check := clockCheck{time.AfterFunc(maxAlarmSleep, a.rearm)}
	a.disarm = func() {
		check.end()
		a.cell.disown(check)
	}
	if !a.cell.own(check) {
		check.end()
	}
}

func (a *alarms) rearm() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.arm()
}

// clockCheck is the timer of a distant alarm. It sends no message, which would delay passivation.
type clockCheck struct{ *time.Timer }

func (t clockCheck) end() { t.Stop() }

// ring delivers the earliest alarm if it is due. It runs in place of a handler.
func (a *alarms) ring(ctx *Context) {
	a.mu.Lock()
	var due *stored.Alarm
	if len(a.pending) > 0 && !a.pending[0].At.After(time.Now()) {
		due = a.pending[0]
	}
	a.mu.Unlock()
	if due != nil && !a.deliver(ctx, due) {
		return // the next incarnation tries again
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := slices.Index(a.pending, due); i >= 0 { // unless the handler has replaced it
		a.pending, a.unsaved = slices.Delete(a.pending, i, i+1), true
	}
	if a.unsaved && a.save(nil, a.pending) != nil { // at worst, a later incarnation delivers it again
		a.cell.sendIn(alarmRetry, 0, alarmDue.With(struct{}{}))
		return
	}
	a.arm()
}

// deliver runs the handler of an alarm and reports whether it succeeded.
func (a *alarms) deliver(ctx *Context, alarm *stored.Alarm) bool {
	c := a.cell
	m, err := c.messageOf(alarm)
	if err == nil {
		if err = c.server.HandleCast(ctx, m); err == nil {
			return !c.failed()
		}
		if !isUnhandled(err) {
			c.castCrashed(m.Type(), err)
			return false
		}
	}
	c.refuse(fmt.Sprintf("cannot deliver the alarm %q: %s", alarm.Name, clipped(text(err))))
	return false
}

// failed reports whether the incarnation is exiting with an error.
func (c *cell) failed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.more.exit.Reason == Error
}

// ExpireAlarm makes a pending alarm of a local incarnation due, and reports whether there was one. It
// is for tests.
func (s *System) ExpireAlarm(k Key, inc Incarnation, name string) bool {
	c := s.find(k, inc)
	if c == nil {
		return false
	}
	a := c.alarms()
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.IndexFunc(a.pending, named(name))
	if i < 0 {
		return false
	}
	due := *a.pending[i]
	due.At = time.Time{}
	a.pending = slices.Insert(slices.Delete(a.pending, i, i+1), 0, &due)
	a.arm()
	return true
}
