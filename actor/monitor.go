package actor

import "sync"

// Down is what an actor is cast when a child that it monitors has ended: OnCast(b, actor.Down, func(c, state, e actor.Exit) error).
var Down = DefineCast[Exit]("actor.down")

// monitor waits for the end of an incarnation, for an actor.
type monitor struct {
	by  *cell
	key Key
	inc Incarnation // 0 = whichever runs

	mu     sync.Mutex // guards what follows
	over   bool
	cancel []func()
}

// Monitor tells this actor of the end of a child: it is cast one Down, when the incarnation that runs now has ended, on whatever node and
// however, with its node too; at once when none runs. A pinned ref means that very incarnation. What the supervisor starts in its
// place is monitored anew, if at all. The end of this actor ends it, and so does cancel.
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

// then notes what ends the monitor.
func (m *monitor) then(cancel func()) {
	m.mu.Lock()
	over := m.over
	m.cancel = append(m.cancel, cancel)
	m.mu.Unlock()
	if over {
		cancel()
	}
}

// tell casts the end to the actor, once.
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
	m.by.sendIn(0, 0, Down.With(e))
}

// end ends the monitor without a word.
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

// monitor notes a monitor of an incarnation that is on this node; false when it is not.
func (s *System) monitor(m *monitor) (cancel func(), here bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.cells.get(m.key)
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

// owned is what ends with an incarnation.
type owned interface{ end() }

// own notes what is to end with the incarnation; false when that is over.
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
