package model

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// manifest is an apply in progress. Removed and changed children stop, the manifest takes effect,
// and then new and changed children start.
type manifest struct {
	next    *sup.Spec // until it takes effect
	waiters []string
	failed  sup.Code // of the first child that could not be started
	text    string   // as requested

	unpaired []sup.ChildID // the new children and sets that may do the work of removed ones (S49)
	added    []*Child      // those of them that it has added
	undoing  bool          // the apply has failed, and removes them again (S50a)

	stepping, adopted, halted, cancelled, finished bool
}

// Apply creates or updates a supervisor. It queues behind other operations, but takes over one that
// is blocked on placement (S19).
func (c *Cluster) Apply(key string, spec sup.Spec) Answer {
	return c.ask(key, func() {
		s := c.Sup(spec.Name)
		switch {
		case s == nil || s.Op == over:
			c.create(key, spec)
		case s.Op == stopping:
			c.end(key, s.refusal())
		case s.Spec.Strategy != spec.Strategy:
			c.end(key, sup.CodeWrongStrategy)
		case s.Op == idle || s.stuck():
			s.apply(key, spec)
			s.advance()
		default:
			defer s.advance()
			if !c.held && s.rolling() && printSpec(spec) == s.revision && s.change.text != s.revision { // S55
				s.cancel()
				s.cancelQueued(func(text string) bool { return text != "" })
			}
			s.queue = append(s.queue, queued{key: key, carryOut: func() { s.apply(key, spec) }, applies: printSpec(spec)})
		}
	})
}

// differences returns the children that a manifest removes or replaces, and whether it changes nothing.
func (s *Sup) differences(spec sup.Spec) (parts map[*Child]part, same bool) {
	parts = map[*Child]part{}
	same = slices.Equal(printManifest(settings(s.Spec)), printManifest(settings(spec)))
	named := 0
	goes := 0 // a terminating child that the manifest omits is not a change
	for _, ch := range s.Children {
		i := slices.IndexFunc(spec.Children, func(x sup.ChildSpec) bool { return x.ID == ch.Spec.ID })
		switch {
		case ch.parked != "":
			continue
		case s.simple():
			as := *spec.ChildTemplate // children can have different templates after an aborted apply
			as.ID = ch.Spec.ID
			if ch.then != terminate && printChild(ch.Spec) != printChild(as) {
				parts[ch] = replaced
			}
		case i < 0 && ch.then == terminate:
			parts[ch] = gone
			goes++
		case i < 0 || ch.then == terminate: // a terminating child counts as absent, and starts again if the manifest lists it
			parts[ch] = gone
		case printChild(ch.Spec) != printChild(spec.Children[i]), ch.lagsBehind(&spec):
			parts[ch] = replaced
		}
		if parts[ch] != gone && !s.simple() {
			same = same && i == named
			named++
		}
	}
	return parts, same && len(parts) == goes && (s.simple() || named == len(spec.Children))
}

// apply begins to apply a manifest.
func (s *Sup) apply(key string, spec sup.Spec) {
	parts, same := s.differences(spec)
	if same {
		if s.Op == applying {
			s.change.text = printSpec(spec)
		} else {
			s.revision = printSpec(spec)
		}
		s.c.end(key, "")
		return
	}
	stuck, subtrees := s.stuck(), s.subtreesToRoll(spec, parts)
	s.Op, s.change = applying, &manifest{next: &spec, waiters: []string{key}, text: printSpec(spec)}
	s.queueSteps(parts, subtrees)
	for _, ch := range slices.Clone(s.Children) {
		if ch.State == Wanted && s.inOrder() { // the child that blocked the operation continues as part of the apply
			ch.State, ch.due, ch.Unplaceable, ch.Avoid = Down, true, false, ""
		}
		if p := parts[ch]; p != "" {
			ch.was = s.place(ch)
			s.markForStop(ch, p)
		} else if stuck && ch.isSup() {
			ch.reportPendingAgain()
		}
	}
}

// reportPendingAgain makes a pending subtree report its lack of a node to a new apply too.
func (ch *Child) reportPendingAgain() {
	if ch.own == nil || ch.State != Placed {
		ch.Unplaceable = false
		return
	}
	for _, x := range ch.own.Children {
		x.reportPendingAgain()
	}
}

// markForStop marks a child to be stopped by the apply.
func (s *Sup) markForStop(ch *Child, p part) {
	ch.part, ch.due, ch.halt, ch.toward = p, false, false, ""
	if ch.State == Wanted {
		ch.State = Down
	}
	if ch.State == Stopping && ch.then != terminate && (ch.then != keep || ch.owed) {
		ch.then = change
	}
	if p == gone {
		ch.answer(sup.CodeChildNotFound)
		if ch.State == Down {
			s.remove(ch)
		}
	}
}

// settings is a manifest without its children.
func settings(spec sup.Spec) sup.Spec {
	spec.Children = nil
	return spec
}

// stopMarked stops the marked children in reverse order, or concurrently for simple_one_for_one. It
// reports whether all have stopped, at which point the manifest takes effect.
func (s *Sup) stopMarked() bool {
	if s.change.next == nil {
		return true
	}
	if s.singly() {
		all := !s.stepping() && !slices.ContainsFunc(s.Children, func(ch *Child) bool { return ch.part != "" })
		if all {
			s.takeOver()
		}
		return all
	}
	left := false
	for _, ch := range slices.Backward(s.Children) {
		if !ch.leaves() || !ch.held() {
			continue
		}
		if ch.State != Stopping {
			ch.stop(change)
		}
		if left = true; !s.simple() {
			return false
		}
	}
	if left {
		return false
	}
	s.takeOver()
	return true
}

// markedChildExited handles the exit of a marked child, which is neither a crash nor significant (S38).
func (s *Sup) markedChildExited(ch *Child) {
	if ch.part == gone {
		s.remove(ch)
	}
}

// takeOver puts the manifest into effect.
func (s *Sup) takeOver() {
	next := *s.change.next
	s.change.next, s.change.adopted = nil, true
	before := s.selector()
	s.Spec = next
	if s.selector() != before {
		s.updateSelector()
	}
	if n := len(s.stamps) - next.Intensity.MaxRestarts; n > 0 {
		s.stamps = s.stamps[n:] // the newest count
	}
	for _, ch := range s.Children {
		if s.simple() && ch.part == replaced {
			spec := *next.ChildTemplate
			spec.ID = ch.Spec.ID
			s.recreate(ch, spec)
		}
	}
	if s.simple() {
		return
	}
	var ordered []*Child
	for _, spec := range next.Children {
		ch := s.child(spec.ID)
		switch {
		case ch == nil:
			ch = s.add(spec)
			ch.part = begins
		case ch.part == replaced:
			s.recreate(ch, spec)
		}
		ordered = append(ordered, ch)
	}
	if !slices.Equal(ordered, s.Children) { // otherwise, a restored child still finds its place (S50)
		for _, ch := range ordered {
			ch.rank = s.nextRank()
		}
	}
	s.Children = ordered
}

// updateSelector applies a new selector to future placements, including pending children.
func (s *Sup) updateSelector() {
	for _, ch := range s.Children {
		switch {
		case !ch.isSup() && ch.Spec.Selector == nil:
			ch.Unplaceable = false
		case ch.own != nil && ch.Spec.Supervisor.Selector == nil:
			ch.own.Spec.Selector = s.Spec.Selector
			ch.own.updateSelector()
		}
	}
}

func (s *Sup) recreate(ch *Child, spec sup.ChildSpec) {
	ch.Spec, ch.part, ch.crashes = spec, begins, 0
	if ch.was.hand {
		s.kept(ch)
		return
	}
	ch.queueRestart("")
}

// doneWith ends the apply's wait for a child. A code gives the reason for a failed start.
func (s *Sup) doneWith(ch *Child, code sup.Code) {
	if ch.part != begins || s.Op != applying {
		return
	}
	ch.part, ch.was = "", nil
	if s.change.failed == "" {
		s.change.failed = code
	}
}

// dropFromApply takes a child that is gone out of the change.
func (s *Sup) dropFromApply(ch *Child) {
	if s.Op != applying {
		return
	}
	if next := s.change.next; next != nil && ch.part != gone && !ch.in(stepQueued) {
		rest := *next
		rest.Children = slices.DeleteFunc(slices.Clone(next.Children), func(x sup.ChildSpec) bool { return x.ID == ch.Spec.ID })
		s.change.next = &rest
	}
}

// stepChange ends the apply once none of its children is starting.
func (s *Sup) stepChange() bool {
	if s.awaitsRollout() || slices.ContainsFunc(s.Children, func(ch *Child) bool { return ch.part == begins }) {
		return false
	}
	if s.undoUnpaired() {
		return true
	}
	s.returnParked()
	if s.finishRollout(s.change.failed); s.change.failed == "" {
		s.revision = s.change.text
	}
	s.Op = idle
	s.endChange(s.change.failed)
	s.change = nil
	return true
}

func (s *Sup) endChange(code sup.Code) {
	for _, key := range s.change.waiters {
		s.c.end(key, code)
	}
	s.change.waiters = nil
}

// interruptApply fails an apply because its supervisor is stopping.
func (s *Sup) interruptApply() {
	if s.change != nil {
		s.interruptParking()
		s.finishRollout(s.refusal())
		s.endChange(s.refusal())
		s.change = nil
	}
}

// waitsForNode handles a pending child (S19). An apply ends without it; in a group it continues
// later, but its requests are answered now.
func (s *Sup) waitsForNode(ch *Child, code sup.Code) {
	s.doneWith(ch, code)
	if s.inOrder() && s.Op == applying {
		if s.awaitsRollout() {
			s.failRollout(code)
		}
		s.finishRollout(code)
		s.endChange(code)
	}
	s.advance()
	if s.byParent() {
		s.up.sup.waitsForNode(s.up, code)
	}
}

// takeOverBlocked lets the oldest queued apply take over an operation that is blocked on placement.
func (s *Sup) takeOverBlocked() bool {
	i := slices.IndexFunc(s.queue, func(q queued) bool { return q.applies != "" })
	if i < 0 || !s.stuck() {
		return false
	}
	q := s.queue[i]
	s.queue = slices.Delete(slices.Clone(s.queue), i, i+1)
	q.carryOut()
	return true
}

// stuck detects an ordered start that is blocked by a child without an eligible node.
func (s *Sup) stuck() bool {
	if s.c.held || !s.inOrder() || s.Op != working && (s.Op != applying || s.change.next != nil) || s.goesDown() {
		return false
	}
	if s.Op == applying && s.rolling() {
		return false // a request is waiting for that apply
	}
	busy, lacks := 0, false
	for _, ch := range s.Children {
		if ch.State == Wanted || ch.State == Placed || ch.State == Stopping {
			busy++
			lacks = ch.lacksNode()
		}
	}
	return busy == 1 && lacks
}
