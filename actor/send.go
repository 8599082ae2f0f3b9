package actor

import (
	"context"
	"errors"
	"time"
)

// cast queues a message for a child.
func (s *System) cast(ctx context.Context, sl *slot, inc Incarnation, from sender, m Message) error {
	c, last := sl.cell.Load(), running
	switch {
	case from.handler.occupies(sl):
		c, last = from.handler, drainingRest // a handler may queue follow-up work during the drain
	case c != nil:
	case from.background.occupies(sl):
		c, last = from.background, from.background.lastPhaseForBackground()
	default:
		return s.castRemote(ctx, sl, inc, m)
	}
	if inc != 0 && c.inc != inc {
		return ErrStale
	}
	wasIdle, err := c.queue(starting, last, envelope{Message: m})
	switch {
	case wasIdle:
		s.workers.work(Turn{cell: c})
	case err == nil:
	case err == ErrBusy:
		s.busy.Add(1)
	case c == from.handler || c == from.background:
		return notRunning(inc) // waiting for its own successor would block the stop
	default:
		return s.castRemote(ctx, sl, inc, m)
	}
	return err
}

// occupies reports whether c, which may be nil, is an incarnation of sl's child that has not exited.
func (c *cell) occupies(sl *slot) bool { return c != nil && c.slot == sl && !c.is(over) }

// notRunning returns the error for a cast to a child that is not running.
func notRunning(pinned Incarnation) error {
	if pinned != 0 {
		return ErrStale
	}
	return ErrGone
}

// castRemote casts to a child that is not running locally.
func (s *System) castRemote(ctx context.Context, sl *slot, inc Incarnation, m Message) error {
	if s.o.Router == nil {
		return notRunning(inc)
	}
	// An on-demand child may be activated here and passivate again before this goroutine runs.
	for range maxLocalRaces {
		if err := s.o.Router.Cast(ctx, sl.ref(inc), m); err == nil || !errors.Is(err, ErrHere) {
			return err
		}
		if sl.cell.Load() != nil {
			return s.cast(ctx, sl, inc, sender{}, m)
		}
	}
	return notRunning(inc)
}

// maxLocalRaces limits the retries of a cast for which the Router keeps returning ErrHere.
const maxLocalRaces = 32

// call calls a local child. It returns errElsewhere if the Router must be used.
func (s *System) call(ctx context.Context, sl *slot, inc Incarnation, from *cell, m Message) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, ended(err)
	}
	ch := from.chain()
	deadline, has := ctx.Deadline()
	for {
		c := sl.cell.Load()
		if c == nil {
			if ch != nil && ch.blocks(sl.current()) {
				return nil, ErrDeadlock
			}
			if inc != 0 && s.o.Router == nil {
				return nil, ErrStale
			}
			if s.o.Router != nil {
				return nil, errElsewhere
			}
			if !has && s.o.CallTimeout > 0 {
				deadline, has = time.Now().Add(s.o.CallTimeout), true
			}
			if err := s.await(ctx, deadline, sl); err != nil {
				return nil, err
			}
			continue
		}
		switch {
		case inc != 0 && c.inc != inc:
			return nil, ErrStale
		case ch.blocks(c):
			return nil, ErrDeadlock
		}
		v, err := s.ask(ctx, c, deadline, ch, m)
		if err != errEnded && err != errUndelivered {
			return v, err
		}
		if inc != 0 {
			return nil, ErrStale
		}
		sl.cell.CompareAndSwap(c, nil) // exited; wait for the next incarnation
	}
}

// ask puts a call into a mailbox and waits for the answer.
func (s *System) ask(ctx context.Context, c *cell, deadline time.Time, ch *chain, m Message) (any, error) {
	k := s.calls.get(deadline, ch)
	k.typ = m.def.name
	if s.o.Encode {
		k.form = asWire
	}
	if err := c.post(envelope{Message: m, call: k}); err != nil {
		s.calls.put(k)
		if err == ErrBusy {
			s.busy.Add(1)
		}
		return nil, err
	}
	done := ctx.Done()
	_, bounded := ctx.Deadline()
	timed := !bounded && s.o.CallTimeout > 0
	if timed {
		d := s.o.CallTimeout
		if !deadline.IsZero() {
			d = time.Until(deadline)
		}
		k.expireIn(d)
	}
	if done == nil {
		<-k.answered
	} else {
		select {
		case <-k.answered:
		case <-done:
			if k.abandon() {
				return nil, ended(ctx.Err())
			}
			<-k.answered
		}
	}
	v, err := k.reply, k.err
	if err != ErrTimeout { // after a timeout the mailbox may still refer to k
		s.calls.put(k)
	}
	return v, err
}

// ended converts a context error to a call error.
func ended(err error) error {
	if errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, ErrTimeout) {
		return ErrTimeout
	}
	return err
}

// callRemote calls through the Router. here reports that the child has moved to this node.
func callRemote[R any](ctx context.Context, s *System, sl *slot, inc Incarnation, from *cell, m Message) (r R, here bool, err error) {
	_, has := ctx.Deadline()
	keeper, keeps := s.o.Router.(Timekeeper)
	switch limit := s.o.CallTimeout; {
	case has || limit <= 0:
		err = s.o.Router.Call(ctx, sl.ref(inc), m, from.chain().hops(), &r)
	case keeps && s.pauses == nil:
		err = keeper.CallWithin(ctx, limit, sl.ref(inc), m, from.chain().hops(), &r)
	default:
		within, cancel := s.pauses.WithTimeout(ctx, limit)
		defer cancel()
		err = s.o.Router.Call(within, sl.ref(inc), m, from.chain().hops(), &r)
	}
	if _, failed := err.(*HandlerError); failed {
		return r, false, err // it may wrap a context error of its own
	}
	if errors.Is(err, ErrHere) {
		return r, true, nil
	}
	if err == nil {
		s.bindReply(m, &r)
	}
	return r, false, ended(err)
}

// wake is a reference-counted channel that is closed when a slot gets a cell.
type wake struct {
	ch      chan struct{}
	waiting int
}

// Woken returns a channel that is closed when the child runs on this node or the System closes. The
// caller must call release when it stops waiting.
func (s *System) Woken(to Ref) (woken <-chan struct{}, release func(), err error) {
	return s.woken(s.slot(to.Key()))
}

func (s *System) woken(sl *slot) (<-chan struct{}, func(), error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return closedChannel, func() {}, ErrClosed
	case sl.cell.Load() != nil:
		return closedChannel, func() {}, nil
	case s.known(sl.key) != sl:
		return closedChannel, func() {}, ErrGone
	}
	w := s.wakes[sl]
	if w == nil {
		w = &wake{ch: make(chan struct{})}
		s.wakes[sl] = w
	}
	w.waiting++
	return w.ch, func() { s.unwake(sl, w) }, nil
}

func (s *System) unwake(sl *slot, w *wake) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.waiting--; w.waiting == 0 && s.wakes[sl] == w {
		delete(s.wakes, sl)
	}
}

// await waits until a child runs here (S40).
func (s *System) await(ctx context.Context, deadline time.Time, sl *slot) error {
	woken, release, err := s.woken(sl)
	if err != nil {
		return err
	}
	defer release()
	var late <-chan time.Time
	if !deadline.IsZero() {
		late = time.After(time.Until(deadline))
	}
	select {
	case <-woken:
		return nil
	case <-ctx.Done():
		return ended(ctx.Err())
	case <-late:
		return ErrTimeout
	}
}
