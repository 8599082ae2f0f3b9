package model

import sup "github.com/supnode/supnode/supervisor"

// StopChild stops a child without removing it (S47). It bypasses the queue.
func (c *Cluster) StopChild(key string, k sup.Key) Answer {
	return c.ask(key, func() {
		s := c.Sup(k.Supervisor)
		switch {
		case s == nil:
			c.end(key, sup.CodeSupervisorNotFound)
			return
		case s.Op == stopping || s.Op == over:
			c.end(key, s.refusal())
			return
		}
		s.keep(key, k.Child)
		s.advance()
	})
}

func (s *Sup) keep(key string, id sup.ChildID) {
	ch := s.child(id)
	if ch == nil || ch.then == terminate {
		s.c.end(key, sup.CodeChildNotFound)
		return
	}
	ch.answer(sup.CodeNotRunning)
	ch.waiters = append(ch.waiters, key)
	switch {
	case ch.held():
		ch.stop(keep)
	case s.c.held: // its current holder is unknown
		ch.State, ch.then, ch.owed, ch.due, ch.halt = Stopping, keep, true, false, false
	default:
		s.kept(ch)
	}
}

// kept leaves a child stopped. A start continues without it, and auto_shutdown is not
// triggered (S38).
func (s *Sup) kept(ch *Child) {
	ch.State, ch.due, ch.halt, ch.byHand, ch.Started = Down, false, false, true, true
	ch.isDown()
}

// isDown completes the requests that wait for the child to stop.
func (ch *Child) isDown() {
	for _, key := range ch.waiters {
		ch.sup.c.end(key, "")
	}
	ch.waiters = nil
}
