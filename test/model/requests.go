package model

import (
	"slices"
	"strconv"

	sup "github.com/supnode/supnode/supervisor"
)

// StartSupervisor (S12). A name may be used again when its supervisor has stopped (S37).
func (c *Cluster) StartSupervisor(key string, spec sup.Spec) Answer {
	return c.ask(key, func() {
		if old := c.Sup(spec.Name); old != nil && old.Op != over {
			c.end(key, sup.CodeDuplicateSupervisor)
			return
		}
		c.create(key, spec)
	})
}

func (c *Cluster) create(key string, spec sup.Spec) {
	previous := c.Sup(spec.Name)
	if previous != nil && previous.previous != nil { // its start was cancelled
		previous = previous.previous
	}
	c.Sups = slices.DeleteFunc(c.Sups, func(x *Sup) bool { return x.Name == spec.Name })
	s := c.beginStart(spec, nil)
	s.starters, s.previous = []string{key}, previous
	s.advance()
}

// beginStart starts a supervisor with its initial children. up is its record in the parent, or nil.
func (c *Cluster) beginStart(spec sup.Spec, up *Child) *Sup {
	s := &Sup{c: c, up: up, Name: spec.Name, Spec: spec, Op: starting, created: c.Index}
	n := min(len(spec.Children), c.room)
	for _, ch := range spec.Children[:n] {
		s.add(ch)
	}
	if s.rest = spec.Children[n:]; len(s.rest) > 0 {
		c.growing = append(c.growing, s)
	}
	if c.room != all {
		c.room -= n
	}
	c.Sups = append(c.Sups, s)
	before := c.advancing
	c.advancing = true // affected supervisors advance after all have begun
	s.advance()
	for _, ch := range s.Children {
		if !s.inOrder() {
			ch.want()
		}
	}
	c.advancing = before
	return s
}

// StopSupervisor interrupts any operation (S13). A second request waits for the same stop. Stopping
// a sub-supervisor terminates that child.
func (c *Cluster) StopSupervisor(key string, name sup.Name, reason string) Answer {
	return c.ask(key, func() {
		s := c.Sup(name)
		switch {
		case s == nil:
			c.end(key, sup.CodeSupervisorNotFound)
			return
		case s.Op == over:
			c.end(key, s.refusal())
			return
		case s.up != nil:
			c.terminate(key, s.up.Key(), reason)
			return
		}
		s.stoppers = append(s.stoppers, key)
		s.undo = false // a stop request returns the stopped supervisor
		if s.Op != stopping {
			if reason == "" {
				reason = sup.ReasonShutdown
			}
			s.beginStop(reason, sup.CodeSupervisorStopped)
		}
		s.advance()
	})
}

// take executes a request, or queues it if the supervisor is busy (protocol.md, Operations and their queue).
func (c *Cluster) take(key string, name sup.Name, carryOut func(s *Sup)) Answer {
	return c.ask(key, func() {
		s := c.Sup(name)
		switch {
		case s == nil:
			c.end(key, sup.CodeSupervisorNotFound)
		case s.Op == stopping || s.Op == over:
			c.end(key, s.refusal())
		case s.Op == idle:
			carryOut(s)
			s.advance()
		default:
			s.queue = append(s.queue, queued{key: key, carryOut: func() { carryOut(s) }})
			s.advance()
		}
	})
}

// StartChild (S31): answered when its init has returned; an id that exists is a duplicate, whatever state that child is in.
func (c *Cluster) StartChild(key string, name sup.Name, spec sup.ChildSpec) Answer {
	return c.take(key, name, func(s *Sup) {
		switch {
		case s.simple():
			c.end(key, sup.CodeWrongStrategy)
		case s.child(spec.ID) != nil, s.setClaims(spec.ID):
			c.end(key, sup.CodeDuplicateChild)
		default:
			s.begin(key, spec)
		}
	})
}

// StartSimpleChild (S34): the template with an id that was never used; at most max_children at a time.
func (c *Cluster) StartSimpleChild(key string, name sup.Name) Answer {
	return c.take(key, name, func(s *Sup) {
		if !s.simple() {
			c.end(key, sup.CodeWrongStrategy)
			return
		}
		if m := s.Spec.MaxChildren; m > 0 && len(s.Children) >= m {
			c.end(key, sup.CodeQuotaExceeded)
			return
		}
		s.last++
		spec := *s.Spec.ChildTemplate
		spec.ID = sup.ChildID("child_" + strconv.FormatUint(s.last, 10))
		s.begin(key, spec)
	})
}

func (s *Sup) begin(key string, spec sup.ChildSpec) {
	ch := s.add(spec)
	ch.runs = append(ch.runs, key)
	s.work()
}

// TerminateChild (S32) works in every state, at once: it does not wait for an operation, and cancels a restart.
func (c *Cluster) TerminateChild(key string, k sup.Key) Answer {
	return c.ask(key, func() { c.terminate(key, k, "") })
}

// terminate removes a child. The reason applies if it is a sub-supervisor.
func (c *Cluster) terminate(key string, k sup.Key, reason string) {
	s := c.Sup(k.Supervisor)
	switch {
	case s == nil:
		c.end(key, sup.CodeSupervisorNotFound)
		return
	case s.Op == stopping || s.Op == over:
		c.end(key, s.refusal())
		return
	}
	ch := s.child(k.Child)
	if ch == nil && s.willBeAdded(k.Child) {
		c.busy(key)
		return
	}
	if ch == nil {
		c.end(key, sup.CodeChildNotFound)
		return
	}
	ch.answer(sup.CodeChildNotFound)
	ch.waiters = append(ch.waiters, key)
	switch {
	case ch.held():
		ch.farewell = reason
		ch.stop(terminate)
	case c.held: // its current holder is unknown
		ch.State, ch.then, ch.owed, ch.due, ch.halt = Stopping, terminate, true, false, false
	default:
		s.remove(ch)
		s.exitedPermanently(ch) // S38: a manual termination counts in any state, even if the child exited before auto_shutdown was set
	}
	s.advance()
}

// RestartChild (S33): stops the child and starts it again, uncounted; it works in every state. A child that an operation waits
// for does not make the request wait too.
func (c *Cluster) RestartChild(key string, k sup.Key) Answer {
	carryOut := func(s *Sup) {
		ch := s.child(k.Child)
		if ch == nil || ch.then == terminate {
			c.end(key, sup.CodeChildNotFound)
			return
		}
		as := *ch
		as.ends = 0 // a long run has reset them
		if ch.State == Running && !ch.isSup() && !slices.ContainsFunc(c.Nodes, func(n *Node) bool { return c.eligibleAs(&as, ch, n) }) &&
			!ch.fitsInPlace(ch.Spec) {
			c.end(key, sup.CodeNoAvailableNode)
			return
		}
		ch.runs = append(ch.runs, key)
		ch.crashes = 0 // a manual restart resets the backoff (S20)
		switch {
		case ch.held():
			ch.stop(restart)
		case ch.State == Wanted:
			ch.Avoid, ch.Unplaceable, ch.notBefore, ch.chance = "", false, 0, false
		case !ch.due:
			ch.queueRestart("")
		}
		s.work()
	}
	if s := c.Sup(k.Supervisor); s != nil && (s.Op == working || s.Op == starting) && c.Requests[key] == nil {
		if ch := s.child(k.Child); ch != nil && (ch.State == Wanted && s.Op != starting || ch.lacksNode()) {
			return c.ask(key, func() { carryOut(s) })
		}
	}
	return c.take(key, k.Supervisor, carryOut)
}
