package actor

import (
	"sync"
	"time"
)

// Down is cast to an actor when a child that it monitors or watches exits. Handle it with [OnCast].
var Down = DefineCast[Exit]("actor.down")

// Up is cast to an actor when a child that it watches is running. The ref is pinned to the new
// incarnation.
var Up = DefineCast[Ref]("actor.up")

// upNotice and downNotice define the Up and Down that the runtime sends, which no mailbox drops. The same
// handlers take them, but an application cannot cast them, and so cannot make a mailbox grow with them.
var upNotice, downNotice = new(*Up.def), new(*Down.def)

// isNotice reports whether e is an Up or a Down from a monitor or a watch.
func (e envelope) isNotice() bool {
	def := e.def
	if def == timed.def {
		def = e.Value.(*timer).message.def
	}
	return def == upNotice || def == downNotice
}

// monitor is an actor's subscription to another child.
type monitor struct {
	by  *cell
	key Key
	inc Incarnation // 0 = any incarnation

	mu     sync.Mutex // guards what follows
	over   bool
	cancel []func()
}

// Monitor casts one [Down] to this actor when the current or pinned incarnation of a child exits,
// on any node and for any reason. If that incarnation is not running, the reason is [Gone]. The
// monitor ends when cancel is called or this actor exits.
//
// For a child on another node, Monitor waits up to a second to look up its incarnation.
func (c *Context) Monitor(child Ref) (cancel func()) {
	m := &monitor{by: c.cell, key: child.Key(), inc: child.Incarnation()}
	if !c.cell.own(m) {
		return func() {}
	}
	s := c.cell.slot.sys
	if cancel, here := s.monitor(m); here {
		m.then(cancel)
	} else if s.o.Monitor != nil {
		m.then(s.o.Monitor(child, m.notify))
	} else {
		m.notify(Exit{Key: m.key, Incarnation: m.inc, Reason: Gone})
	}
	return m.end
}

// Watch monitors a child across restarts and moves. It casts [Up] to this actor if the child is
// running now, and then [Down] for every exit and Up for every start, in order. The child need not
// exist yet. The watch ends when cancel is called or this actor exits.
func (c *Context) Watch(child Ref) (cancel func()) {
	s, m := c.cell.slot.sys, &monitor{by: c.cell, key: child.Key()}
	if s.o.Observe == nil || !c.cell.own(m) {
		return func() {}
	}
	m.then(s.o.Observe(m.key,
		func(inc Incarnation) { m.send(Message{upNotice, s.slot(m.key).ref(inc)}) },
		func(e Exit) { m.send(Message{downNotice, e}) }))
	return m.end
}

// send queues a notification, waiting for space in the mailbox.
func (m *monitor) send(msg Message) {
	for {
		m.mu.Lock()
		full := !m.over && m.by.postDuring(starting, running, envelope{Message: msg}) == ErrBusy
		m.mu.Unlock()
		if !full {
			return
		}
		time.Sleep(timerRetry)
	}
}

// then registers a cleanup function.
func (m *monitor) then(cancel func()) {
	m.mu.Lock()
	over := m.over
	m.cancel = append(m.cancel, cancel)
	m.mu.Unlock()
	if over {
		cancel()
	}
}

// notify casts Down to the actor and ends the monitor.
func (m *monitor) notify(e Exit) {
	m.mu.Lock()
	if m.over {
		m.mu.Unlock()
		return
	}
	m.over = true
	cancel := m.cancel
	m.mu.Unlock()
	for _, f := range cancel {
		f()
	}
	m.by.disown(m)
	m.by.sendIn(0, 0, Message{downNotice, e})
}

// end cancels the monitor.
func (m *monitor) end() {
	m.mu.Lock()
	cancel := m.cancel
	m.over, m.cancel = true, nil
	m.mu.Unlock()
	for _, f := range cancel {
		f()
	}
	m.by.disown(m)
}

// monitor registers m if its target is a local incarnation.
func (s *System) monitor(m *monitor) (cancel func(), here bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.cells.Get(m.key)
	if c == nil || m.inc != 0 && m.inc != c.inc {
		return nil, false
	}
	if s.monitors[c] == nil {
		s.monitors[c] = map[*monitor]struct{}{}
	}
	s.monitors[c][m] = struct{}{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.monitors[c], m)
	}, true
}

// owned is a resource that ends with an incarnation.
type owned interface{ end() }

// own ties o to the incarnation. It reports false if the incarnation has already exited.
func (c *cell) own(o owned) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.is(over) {
		return false
	}
	m := c.extra()
	if m.owned == nil {
		m.owned = map[owned]struct{}{}
	}
	m.owned[o] = struct{}{}
	return true
}

func (c *cell) disown(o owned) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.more != nil {
		delete(c.more.owned, o)
	}
}
