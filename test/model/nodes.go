package model

import (
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Register gives a node a new session and frees the previous one's slots (P1). x identifies the
// code that crashed the previous process, if known.
func (c *Cluster) Register(as Node, x *sup.Crash) Answer {
	name := as.Name
	n := c.Node(name)
	if n == nil {
		n = &Node{Name: name}
		c.Nodes = append(c.Nodes, n)
		slices.SortFunc(c.Nodes, func(a, b *Node) int { return strings.Compare(string(a.Name), string(b.Name)) })
	}
	n.Server = as.Server
	if n.Life == "up" {
		n.Life = "down"
		why := "it restarted or its lease expired"
		if x != nil {
			why = x.String()
		}
		c.lose(n, true, why, x)
	} else {
		c.suspectLate(x)
	}
	c.sessions++
	n.Life, n.Leaving, n.Session, n.Gen, n.Behaviors, n.Zone = "up", false, c.sessions, c.Gen, as.Behaviors, as.Zone
	c.emit(sup.Event{Type: sup.EventNodeJoined, Node: name})
	if n.Drained {
		c.emit(sup.Event{Type: sup.EventNodeDraining, Node: name, Reason: byOperator})
	}
	return ok
}

const byOperator = "drained by an operator"

// NodeDown (S23).
func (c *Cluster) NodeDown(name sup.NodeName, why string, x *sup.Crash) Answer {
	n := c.Node(name)
	if n == nil || n.Life != "up" {
		return stale
	}
	n.Life = "down"
	c.lose(n, true, why, x)
	return ok
}

// Bump (protocol.md, Restore and recovery): every session is over and every slot is free; until Released nothing is placed and no
// stop is acknowledged.
func (c *Cluster) Bump() Answer {
	c.Gen++
	c.held = true
	for _, n := range c.Nodes {
		if n.Life == "up" {
			n.Life = "down"
			c.lose(n, true, "new cluster generation", nil)
		}
	}
	return ok
}

// Released ends the hold and completes deferred stops.
func (c *Cluster) Released() Answer {
	if !c.held || slices.ContainsFunc(c.Nodes, func(n *Node) bool { return len(n.losses) > 0 }) {
		return stale
	}
	c.held = false
	for _, s := range slices.Clone(c.Sups) {
		for _, ch := range slices.Clone(s.Children) {
			if ch.owed && (s.Op != stopping || s.together()) {
				s.completeDeferredStops(ch)
			}
		}
		s.advance()
	}
	return ok
}

// completeDeferredStops completes stops that the hold deferred.
func (s *Sup) completeDeferredStops(ch *Child) {
	followed := ch.then
	ch.State, ch.then, ch.owed = Down, "", false
	s.stopped(ch, followed)
}

// Leave begins a graceful leave (P3). Children move without counting (S16), either all at once or,
// if paced, individually with Move.
func (c *Cluster) Leave(name sup.NodeName, paced bool) Answer {
	n := c.Node(name)
	if n == nil || n.Life != "up" || n.Leaving {
		return stale
	}
	n.Leaving = true
	if !n.Drained {
		c.emit(sup.Event{Type: sup.EventNodeDraining, Node: name})
	}
	for _, s := range c.Sups {
		for _, ch := range s.Children {
			// Children that stop with their supervisor or group keep that order.
			if !paced && ch.Node == name && (ch.State == Placed || ch.State == Running) && !ch.lost && s.Op != stopping && !ch.halt {
				s.move(ch)
			}
		}
	}
	return ok
}

// Left completes a leave. Remaining children restart elsewhere without counting as failures.
func (c *Cluster) Left(name sup.NodeName) Answer {
	n := c.Node(name)
	if n == nil || n.Life != "up" {
		return stale
	}
	n.Life = "left"
	c.emit(sup.Event{Type: sup.EventNodeLeft, Node: name})
	c.lose(n, false, "", nil)
	return ok
}

// Drain sets or clears a node's drain flag, which persists across sessions.
func (c *Cluster) Drain(key string, name sup.NodeName, undo bool) Answer {
	return c.ask(key, func() {
		n := c.Node(name)
		if n == nil {
			c.end(key, sup.CodeNodeNotFound)
			return
		}
		before := n.Status()
		n.Drained = !undo
		switch after := n.Status(); {
		case before == after:
		case undo:
			c.emit(sup.Event{Type: sup.EventNodeUndrained, Node: name})
		default:
			c.emit(sup.Event{Type: sup.EventNodeDraining, Node: name, Reason: byOperator})
		}
		c.end(key, "")
	})
}

// Move stops a child so that it can run elsewhere (S16), unless it would not restart (S3). An
// ordered supervisor moves one child at a time, while it is idle or that child is starting (S10).
func (c *Cluster) Move(k sup.Key, inc uint64) Answer {
	ch := c.reported(k, inc)
	if ch == nil || ch.State == Stopping || ch.temporary() && ch.Started {
		return stale
	}
	s := ch.sup
	switch {
	case s.Op == stopping:
		return stale
	case s.inOrder() && s.goesDown():
		return stale
	case s.inOrder() && s.Op != idle && ch.State != Placed:
		return stale
	}
	if to := c.Node(ch.toward); ch.toward != "" && (to == nil || !c.Eligible(ch, to)) {
		ch.toward = ""
		if c.Node(ch.Node).Status() == "up" { // its target is no longer eligible, so it stays
			return stale
		}
	}
	if !ch.takeMoveTurn() {
		return stale
	}
	s.move(ch)
	return ok
}

func (s *Sup) goesDown() bool {
	return slices.ContainsFunc(s.Children, func(ch *Child) bool { return ch.halt })
}

func (s *Sup) move(ch *Child) {
	ch.stop(move)
	s.work()
}

// Established is the first entry of a leader.
func (c *Cluster) Established(leader sup.NodeName, term uint64) Answer {
	c.leader = leader
	c.emit(sup.Event{Type: sup.EventLeaderChanged, Leader: leader, Term: term})
	return ok
}
