package actor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/internal/actors/stored"
	"github.com/supnode/supnode/internal/testenv/bubble"
	"github.com/supnode/supnode/supervisor"
)

// AlarmWrite replaces all alarms of a child. See Options.KeepAlarms.
//
// Deprecated: Only the runtime of a node needs this type.
type AlarmWrite struct {
	Key         Key
	Incarnation Incarnation
	Seq         uint64 // shares its order with that of Options.Keep
	State       []byte // a checkpoint to commit with them, or nil
	Alarms      []byte // for Spec.Alarms; nil if there are none
	Due         int64  // when a passive child must be activated, in Unix milliseconds
	Crashing    bool   // the incarnation is crashing, and its restart is paced without the supervisor
	Delete      bool   // delete the child instead

	Sends   []alarm.Send  // durable messages to queue; see Options.Queues
	Handled *alarm.Result // of an offered message, or nil
}

// store orders the durable writes of an incarnation and holds its alarms, which include the durable
// messages that the cluster has not queued. Only the incarnation changes them, so it fires them without
// asking the cluster, and a canceled alarm cannot be in transit.
type store struct {
	cell    *cell
	group   *group       // nil unless the actor is an entity
	offer   *alarm.Offer // waits for its turn in the mailbox; guarded by cell.mu
	unsaved error        // why cell.diverged was last set; guarded by cell.mu

	mu      bubble.Mutex   // guards what follows; held during commits, and acquired before cell.mu
	pending []*alarm.Alarm // ordered by At; the elements are immutable
	// saveAt is set while there are results of deliveries that are not committed.
	saveAt  time.Time
	inDoubt bool // a change failed, but the cluster may have committed it
	sealed  bool // the actor may write nothing more
	// checkpointed is set once the incarnation has tried to save its state.
	checkpointed bool

	disarm func()    // cancels the timer; may be nil
	ringAt time.Time // when the timer queues its message; zero if it does not

	sent      uint64       // number of durable messages of this incarnation
	sending   map[Key]bool // the recipients of the messages in transit
	receiving receipt
	result    *alarm.Result // of the last offered message; part of every write until it is committed
	reported  uint64        // the Seq of the last write that committed a result
}

func (c *cell) store() *store {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.extra()
	if m.store == nil {
		m.store = &store{cell: c}
	}
	return m.store
}

// change commits changes and, if it is not nil, state. New durable messages continue trace. mu is held.
func (s *store) change(state []byte, changes []AlarmChange, trace string) error {
	if s.sealed {
		return ErrStale
	}
	w := AlarmWrite{State: state}
	if state != nil && s.receiving.accepted {
		w.Handled = s.receiving.queued
	}
	if len(changes) == 0 && w.Handled == nil && s.result == nil {
		err := s.saveState(state)
		if !isTooLarge(err) || len(s.pending) == 0 && s.saveAt.IsZero() { // otherwise the alarms may shrink
			return err
		}
	}
	next, err := s.changed(changes, trace)
	if err != nil || state == nil && !s.inDoubt && s.saveAt.IsZero() && slices.Equal(next, s.pending) {
		return err
	}
	if slices.ContainsFunc(changes, isSend) {
		if next, err = s.cell.handOver(&w, next); err != nil {
			return err
		}
		if s.cell.mayEnd && len(w.Sends) == 0 {
			return errors.New("cannot send a durable message: in init, and before the cluster upgrade, " +
				"the sender must be a permanent child without a schedule, or its exit could lose the message")
		}
	}
	defer s.arm()
	err = s.save(w, next)
	s.inDoubt = s.inDoubt || err != nil && !isRejected(err)
	return err
}

func (s *store) saveState(state []byte) error {
	c, keep := s.cell, s.cell.slot.sys.o.Keep
	if keep == nil {
		return ErrNotKept
	}
	return c.commit(func(ctx context.Context, seq uint64) error { return keep(ctx, c.slot.key, c.inc, seq, state) })
}

// save commits w with the alarms next. The records of failed attempts give way if they do not fit, so
// that they never make a checkpoint fail. mu is held.
func (s *store) save(w AlarmWrite, next []*alarm.Alarm) error {
	w.Due = alarm.WakeAt(next)
	err := s.write(w, next)
	if isTooLarge(err) && slices.ContainsFunc(next, func(a *alarm.Alarm) bool { return !a.Retry.IsZero() }) {
		err = s.write(w, edited(next, func(a *alarm.Alarm) { a.Error = "" }))
		if isTooLarge(err) {
			w.Crashing = false // the next incarnation would not back off
			err = s.write(w, edited(next, func(a *alarm.Alarm) { a.Attempts, a.Error, a.Retry = 0, "", time.Time{} }))
		}
	}
	if err == nil {
		s.pending, s.saveAt, s.inDoubt = next, time.Time{}, false
	}
	return err
}

// edited returns modified copies of alarms.
func edited(alarms []*alarm.Alarm, edit func(*alarm.Alarm)) []*alarm.Alarm {
	copies := make([]*alarm.Alarm, len(alarms))
	for i, a := range alarms {
		copies[i] = new(*a)
		edit(copies[i])
	}
	return copies
}

func (s *store) write(w AlarmWrite, alarms []*alarm.Alarm) (err error) {
	c, keep := s.cell, s.cell.slot.sys.o.KeepAlarms
	w.Alarms, err = alarm.Encode(alarms)
	w.Handled = cmp.Or(w.Handled, s.result)
	size := len(w.State) + len(w.Alarms)
	for _, m := range w.Sends {
		size += len(m.Data)
	}
	switch {
	case err != nil:
		return fmt.Errorf("cannot encode the alarms: %w", err)
	case size > MaxCheckpoint:
		return &supervisor.Problem{Code: supervisor.CodePayloadTooLarge, Bound: MaxCheckpoint, Detail: fmt.Sprintf(
			"the checkpoint and its %d alarms and undelivered messages have %d bytes and the limit is %d; spread them over more actors",
			len(alarms)+len(w.Sends), size, MaxCheckpoint)}
	case keep == nil:
		return ErrNotKept
	}
	err = c.commit(func(ctx context.Context, seq uint64) error {
		w.Key, w.Incarnation, w.Seq = c.slot.key, c.inc, seq
		return keep(ctx, w)
	})
	if err == nil && w.Handled != nil {
		s.result, s.receiving.queued, s.reported = nil, nil, w.Seq
	}
	return err
}

// saveCrash exempts the crash of the incarnation from the restart intensity, and commits the results of
// deliveries. It writes nothing over a change that may have been committed. mu is held.
func (s *store) saveCrash() {
	if !s.inDoubt {
		_ = s.save(AlarmWrite{Crashing: true}, s.pending) // otherwise it is an ordinary crash
	}
}

// commit runs a write to the checkpoint store, unless the incarnation was killed.
func (c *cell) commit(write func(ctx context.Context, seq uint64) error) error {
	var ctx context.Context = backgroundContext{c, killed}
	if ctx.Err() != nil {
		return ErrStale
	}
	if c.hasWaiter() {
		ctx = stored.WithWaiter(ctx)
	}
	err := write(ctx, c.slot.sys.kept.Add(1))
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("checkpoint: %w: %w", ErrOutcomeUnknown, err)
	}
	return err
}

// hasWaiter reports whether a caller or another message waits for the incarnation. The store's mu is held.
func (c *cell) hasWaiter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.more
	hasCaller := c.serving.Load() != nil || len(m.deferred) > 0 || c.is(starting)
	hasMessage := m.store.receiving.id != "" || m.store.result != nil
	return hasCaller || hasMessage || c.in != nil && slices.ContainsFunc(c.in.s, func(e envelope) bool { return e.call != nil })
}

func hasCode(err error, codes ...supervisor.Code) bool {
	p, ok := errors.AsType[*supervisor.Problem](err)
	return ok && slices.Contains(codes, p.Code)
}

func isTooLarge(err error) bool {
	return hasCode(err, supervisor.CodePayloadTooLarge, supervisor.CodeQuotaExceeded)
}

// isRejected reports whether a failed write is known to have had no effect.
func isRejected(err error) bool {
	return isTooLarge(err) || err == ErrNotKept ||
		hasCode(err, supervisor.CodeOlderNodes, supervisor.CodeWrongStrategy, supervisor.CodeForbidden)
}
