package model

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// step is a child's share of a rollout (S49 to S56).
type step struct {
	state     stepState
	urgent    bool           // it was not running when the rollout began
	successor sup.ChildID    // the new child that replaces a removed one
	previous  *place         // restored if the replacement crashes
	subtree   *sup.ChildSpec // the new spec of a sub-supervisor that is updated from within

	parks       bool // it is removed, and returns if the apply fails
	unpartnered bool // it stops before the unpaired new children start
}

type stepState int

const (
	stepQueued stepState = iota
	stepActive
	stepNested
	stepDone
)

func (ch *Child) in(state stepState) bool { return ch.step != nil && ch.step.state == state }

func (ch *Child) awaitsTurn() bool { return ch.in(stepQueued) && ch.sup.singly() }

func (s *Sup) anyIn(state stepState) bool {
	return slices.ContainsFunc(s.Children, func(ch *Child) bool { return ch.in(state) })
}

func (s *Sup) rolling() bool { return s.change != nil && !s.change.finished }

func (s *Sup) stepping() bool { return s.rolling() && s.change.stepping }

func (s *Sup) awaitsRollout() bool { return s.stepping() || s.anyIn(stepNested) }

// queueSteps queues the children that are replaced in turns, and removes them from parts.
func (s *Sup) queueSteps(parts map[*Child]part, subtrees map[*Child]*sup.ChildSpec) {
	if s.change.stepping = s.singly() || len(subtrees) > 0; !s.change.stepping {
		return
	}
	successors, unpartnered := s.pair(parts)
	sets := map[sup.ChildID]bool{}
	for _, ch := range s.Children {
		if parts[ch] == "" || ch.then == terminate {
			continue
		}
		if parts[ch] == gone && !ch.holdsSlot() {
			if ch.Started && !ch.owed {
				ch.park(ch.rests())
				delete(parts, ch)
			}
			continue
		}
		ch.step = &step{urgent: ch.State != Running, subtree: subtrees[ch], successor: successors[ch]}
		ch.step.parks = parts[ch] == gone && ch.Started
		ch.step.unpartnered = parts[ch] == gone && unpartnered[ch.Spec.ManifestID()]
		if next := s.target(ch); next != nil && next.ReplicaOf != "" {
			sets[next.ReplicaOf] = s.singly()
		}
		delete(parts, ch)
	}
	for _, ch := range s.Children {
		if sets[ch.Spec.ReplicaOf] && ch.step == nil && s.listed(ch.Spec.ID) != nil {
			ch.step = &step{state: stepDone}
		}
	}
}

func (s *Sup) target(ch *Child) *sup.ChildSpec {
	if ch.step.subtree != nil {
		return ch.step.subtree
	}
	return s.follower(ch, ch.step.successor)
}

// Pace ends and begins turns. It runs after the commands of an entry.
func (c *Cluster) Pace() {
	for _, s := range c.Sups {
		if s.stepping() || slices.ContainsFunc(s.Children, func(ch *Child) bool { return ch.turn != nil }) {
			c.touched = append(c.touched, s)
		}
	}
	if c.pacing = !c.held; len(c.touched) > 0 {
		c.touched[0].advance()
	}
	c.pacing = false
}

// pace reports whether it began a turn, which may already be over.
func (s *Sup) pace() (again bool) {
	for _, ch := range s.Children {
		if ch.turn != nil && !ch.in(stepNested) && (ch.rests() || ch.lacksNode() || ch.available()) {
			ch.endTurn()
		} else if ch.turn != nil {
			ch.turn.suspended = ch.lost
		}
	}
	if !s.stepping() {
		return false
	}
	var failing, running []*Child
	active := 0
	for _, ch := range s.Children {
		switch {
		case ch.lost && !ch.owed:
		case ch.in(stepActive), ch.in(stepNested):
			active++
		case ch.in(stepQueued) && ch.State == Running:
			running = append(running, ch)
		case ch.in(stepQueued):
			failing = append(failing, ch)
		}
	}
	again = s.startUnpaired()
	s.change.stepping = s.anyIn(stepQueued) || s.anyIn(stepActive) || s.anyIn(stepNested)
	if !s.change.stepping {
		s.removeParked()
	}
	for _, ch := range append(failing, running...) { // S53
		switch awaited := ch.awaitedInTurn(); {
		case !s.stepping() || !s.mayBegin(ch, active), slices.ContainsFunc(awaited, (*Child).mayRecover):
		case awaited != nil:
			s.failRollout(sup.CodeConflict)
		case s.beginTurn(ch):
			active, again = active+1, true
		}
	}
	return again
}

func (s *Sup) mayBegin(ch *Child, active int) bool {
	switch {
	case s.inOrder():
		return !slices.ContainsFunc(s.Children, func(x *Child) bool { return x.halt || !x.rests() && x.State != Running })
	case ch.then == keep:
		return false
	case ch.rests(), ch.State != Running && (ch.step.urgent || ch.turn != nil):
		return true
	case active >= max(1, len(s.Children)/4):
		return false
	case ch.Spec.ReplicaOf == "":
		return true
	}
	return ch.hasFreeTurn()
}

// beginTurn stops a child for its successor, unless no node could run that (S58).
func (s *Sup) beginTurn(ch *Child) bool {
	next, t := s.target(ch), &turn{set: ch.Spec.ReplicaOf, node: ch.Node}
	switch {
	case ch.step.subtree != nil && ch.canRollInside():
		return s.beginSubtree(ch, t)
	case s.inOrder():
		s.failRollout(sup.CodeSupervisorStopped)
		return false
	case ch.available() && next != nil && next.Supervisor == nil:
		as := *ch
		as.Spec, as.ends = *next, 0
		if slices.ContainsFunc(s.c.Nodes, func(n *Node) bool { return s.c.eligibleAs(&as, ch, n) }) {
			break
		}
		if n := s.c.Node(ch.Node); n != nil {
			if n.Leaving && t.set != "" {
				return false
			}
			t.inPlace = ch.fitsInPlace(*next)
		}
		if !t.inPlace {
			s.failRollout(sup.CodeNoAvailableNode)
			return false
		}
	}
	ch.was = s.place(ch)
	ch.was.successor, ch.step.state, ch.step.previous = ch.step.successor, stepActive, ch.was
	ch.turn, ch.part, ch.toward = t, begins, ""
	switch ch.cancelStart(); ch.State {
	case Down:
		s.installReplacement(ch)
	case Stopping:
		ch.then = change
	default:
		ch.stop(change)
	}
	return true
}

// revertsOnExit fails the rollout if a child on the target version crashed (S54), and reports
// whether the child regained its previous spec.
func (s *Sup) revertsOnExit(ch *Child, code sup.Code) bool {
	crashed := ch.Exit == sup.ExitError || ch.Exit == sup.ExitKilled
	if ch.in(stepActive) && (crashed || ch.restartedAfter(ch.Exit)) || ch.in(stepDone) && crashed && ch.Spec.ReplicaOf != "" {
		if ch.step.previous != nil {
			ch.part, ch.was = begins, ch.step.previous
			s.revertChild(ch, code)
			return true
		}
		s.failRollout(code)
	}
	ch.endTurn()
	return false
}

func (s *Sup) failRollout(code sup.Code) {
	if !s.rolling() || s.change.halted {
		return
	}
	for _, ch := range s.Children {
		if ch.part == replaced && ch.rests() && (!ch.was.idle || len(ch.runs) > 0) {
			ch.queueRestart("")
		}
	}
	s.halt(code)
	s.touch()
}

// dropSteps discards the remaining steps at all levels of a failed rollout.
func (s *Sup) dropSteps(code sup.Code) {
	if !s.rolling() || s.change.halted {
		return
	}
	s.change.halted, s.change.stepping = true, false
	for _, ch := range slices.Clone(s.Children) {
		step, replica := ch.step, ch.Spec.ReplicaOf != ""
		if ch.in(stepNested) {
			ch.own.failRollout(code)
			continue
		}
		switch ch.step = nil; {
		case step == nil:
		case step.previous != nil && replica && ch.State == Wanted && ch.Unplaceable:
			s.restore(ch, step.previous, code)
		case step.state == stepActive && ch.then != change, step.state == stepDone && replica:
			ch.probation = true
		}
	}
	if s.nested() {
		s.up.sup.failRollout(code)
	}
}

// finishRollout ends the rollout of an apply; an empty code means success.
func (s *Sup) finishRollout(code sup.Code) {
	if !s.rolling() {
		return
	}
	s.change.finished = true
	for _, ch := range s.Children {
		if ch.in(stepNested) {
			ch.own.interruptParking()
			ch.own.failRollout(code)
			ch.own.finishRollout(code)
		}
		ch.step = nil
	}
	s.finishSubtree(code)
}

// Cancel ends a running rollout and reverts its unfinished turns (S55).
func (c *Cluster) Cancel(key string, name sup.Name) Answer {
	return c.ask(key, func() {
		switch s := c.Sup(name); {
		case s == nil:
			c.end(key, sup.CodeSupervisorNotFound)
		case !s.rolling():
			c.end(key, sup.CodeConflict)
		case c.held:
			c.busy(key)
		default:
			s.cancel()
			top := s
			for top.up != nil {
				top = top.up.sup
			}
			if top.Op == applying && top.rolling() && top.change.cancelled {
				top.cancelQueued(func(text string) bool { return text == top.change.text })
			}
			c.end(key, "")
			s.advance()
		}
	})
}

// cancelQueued fails the queued applies of the selected manifests.
func (s *Sup) cancelQueued(selected func(text string) bool) {
	s.queue = slices.DeleteFunc(s.queue, func(q queued) bool {
		if selected(q.applies) {
			s.c.end(q.key, sup.CodeRolloutCancelled)
		}
		return selected(q.applies)
	})
}

func (s *Sup) cancel() {
	for s.nested() {
		s = s.up.sup
	}
	s.c.advancing = true // the caller advances once every level is cancelled
	defer func() { s.c.advancing = false }()
	levels := []*Sup{s}
	for i := 0; i < len(levels); i++ {
		levels[i].change.cancelled = true
		levels[i].touch()
		for _, ch := range levels[i].Children {
			if ch.in(stepNested) {
				levels = append(levels, ch.own)
			} else if ch.in(stepActive) && ch.State == Running && ch.step.previous != nil && !ch.step.urgent && ch.awaitedSiblings() == nil {
				ch.part, ch.was = begins, ch.step.previous
			}
		}
	}
	s.failRollout(sup.CodeRolloutCancelled)
	for _, s := range levels {
		for _, ch := range slices.Clone(s.Children) {
			switch {
			case ch.part != begins, ch.then == terminate, ch.then == keep:
			case ch.held():
				ch.stop(change)
			default:
				s.restore(ch, ch.was, sup.CodeRolloutCancelled)
			}
		}
	}
}
