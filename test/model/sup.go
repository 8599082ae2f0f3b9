package model

import (
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// op is a supervisor's current operation.
type op string

const (
	idle     op = ""
	starting op = "starting" // its initial children start (S12)
	working  op = "working"  // children stop and start in order (S8–S11, S31, S33)
	stopping op = "stopping" // S13
	over     op = "over"     // stopped, readable (S37)
)

// Sup is a supervisor. Children are in start order (S6).
type Sup struct {
	c    *Cluster
	up   *Child // its record in the parent; nil for a root
	Name sup.Name
	Spec sup.Spec

	previous *Sup   // the stopped supervisor that returns if this one fails to start
	created  uint64 // the entry
	returned uint64 // the entry in which a failed start released the name
	lastRank int    // of its children

	Op       op
	Reason   string
	Children []*Child

	Total, ForNodes uint64  // S22
	stamps          []int64 // cluster times of counted restarts (S15)

	exceeded bool            // S45
	undo     bool            // the stop rolls back a failed start (S12)
	starters []string        // requests for its start
	failed   sup.Code        // the response to start requests once the stop completes
	stoppers []string        // requests for its stop
	rest     []sup.ChildSpec // initial children that are not there yet
	queue    []queued        // requests that wait for the operation, in order
	last     uint64          // the number of the last child_N (S34)
}

type queued struct {
	key      string
	carryOut func()
}

func (s *Sup) simple() bool { return s.Spec.Strategy == sup.SimpleOneForOne }

// together (S13): its children are all asked to stop at once.
func (s *Sup) together() bool { return s.simple() || s.Spec.StopOrder == sup.StopTogether }

// inOrder (S10): one_for_all and rest_for_one start strictly one after another.
func (s *Sup) inOrder() bool {
	return s.Spec.Strategy == sup.OneForAll || s.Spec.Strategy == sup.RestForOne
}

// Status returns the user-visible status.
func (s *Sup) Status() sup.Status {
	switch s.Op {
	case starting:
		return sup.StatusStarting
	case stopping:
		return sup.StatusStopping
	case over:
		return sup.StatusStopped
	}
	return sup.StatusRunning
}

func (s *Sup) child(id sup.ChildID) *Child {
	for _, ch := range s.Children {
		if ch.Spec.ID == id {
			return ch
		}
	}
	return nil
}

func (s *Sup) add(spec sup.ChildSpec) *Child {
	ch := &Child{sup: s, Spec: spec, rank: s.nextRank(), State: Down, due: true}
	s.Children = append(s.Children, ch)
	return ch
}

func (s *Sup) nextRank() int {
	s.lastRank++
	return s.lastRank
}

// remove deletes a child's record and ends all waits for it.
func (s *Sup) remove(ch *Child) {
	for _, key := range ch.waiters {
		s.c.end(key, "")
	}
	ch.answer(sup.CodeChildNotFound)
	s.Children = slices.DeleteFunc(s.Children, func(x *Child) bool { return x == ch })
}

// refusal returns a stopping or stopped supervisor's response to all requests (S45).
func (s *Sup) refusal() sup.Code {
	if s.exceeded {
		return sup.CodeMaxRestartsExceeded
	}
	return sup.CodeSupervisorStopped
}

// InWindow is the number of counted restarts within the window that ends now, closed on both sides (S15). A stopped
// supervisor has no window any more.
func (s *Sup) InWindow() (n int) {
	if s.Op == over {
		return 0
	}
	for _, at := range s.stamps {
		if s.c.Clock-at <= int64(s.Spec.Intensity.Within) {
			n++
		}
	}
	return n
}

// count records a crash (S15, S16). It returns false if the supervisor exceeds its intensity and
// stops.
func (s *Sup) count() bool {
	s.stamps = slices.DeleteFunc(s.stamps, func(at int64) bool { return s.c.Clock-at > int64(s.Spec.Intensity.Within) }) // a wider window does not bring them back
	if s.InWindow() < s.Spec.Intensity.MaxRestarts {
		s.stamps = append(s.stamps, s.c.Clock)
		return true
	}
	m, w := s.Spec.Intensity.MaxRestarts, s.Spec.Intensity.Within
	s.c.emit(sup.Event{Type: sup.EventRestartIntensityExceeded, Supervisor: s.Name, MaxRestarts: &m, Within: &w})
	s.exceeded = true
	s.undo = s.Op == starting // the start fails with it
	s.beginStop(sup.ReasonMaxRestartsExceeded, sup.CodeMaxRestartsExceeded)
	return false
}

// cause is the reason for a restart.
type cause int

const (
	crash    cause = iota // an exit or a failed init (S15, S18)
	nodeLoss              // not counted in the window (S16)
	left                  // their node has left: no failure, a move (S16, S22)
)

// restarted is one decision for children that are down and run again (S7–S9, S11, S23), in start order.
func (s *Sup) restarted(children []*Child, why cause) {
	if len(children) == 0 {
		return
	}
	s.tally(len(children), why)
	switch s.Spec.Strategy {
	case sup.OneForAll: // S8
		s.restartGroup(s.Children)
	case sup.RestForOne: // S9
		s.restartGroup(s.Children[slices.Index(s.Children, children[0]):])
	}
}

// tally (S22): restarts for crashes and node losses; a group is one.
func (s *Sup) tally(children int, why cause) {
	n := uint64(children)
	if s.inOrder() {
		n = 1
	}
	if why != left {
		s.Total += n
	}
	if why == nodeLoss {
		s.ForNodes += n
	}
}

// restartGroup stops the group's active children and then starts all, including exited transient
// ones (S8, S9, S11).
func (s *Sup) restartGroup(reach []*Child) {
	for _, ch := range slices.Clone(reach) {
		switch {
		case ch.held():
			ch.halt = true
		case ch.State == Wanted:
			ch.State, ch.due, ch.Avoid = Down, true, ""
		case ch.byHand: // it stays down
		case !ch.due:
			ch.queueRestart("")
		}
	}
	if s.Op == idle {
		s.Op = working
	}
}

// work creates an operation for the due children once the supervisor can proceed.
func (s *Sup) work() {
	if s.Op == idle && s.inOrder() && !s.c.held {
		s.Op = working
	}
}

// advance runs the supervisor's operation until it must wait, and then advances affected ancestors
// and descendants.
func (s *Sup) advance() {
	c := s.c
	s.touch()
	if c.advancing {
		return
	}
	c.advancing = true
	for len(c.touched) > 0 {
		next := c.touched[0]
		c.touched = c.touched[1:]
		next.proceed()
	}
	c.advancing = false
}

// proceed runs the operation of s. If that changes s, it proceeds again before the supervisors that it has affected.
func (s *Sup) proceed() {
	c, waiting := s.c, len(s.c.touched)
	changed := false
	for s.step() {
		changed = true
	}
	if i := slices.Index(c.touched, s); i >= 0 {
		c.touched, changed = slices.Delete(c.touched, i, i+1), true
	}
	if changed {
		c.touched = slices.Insert(c.touched, waiting, s)
	}
}

func (s *Sup) touch() {
	if !slices.Contains(s.c.touched, s) {
		s.c.touched = append(s.c.touched, s)
	}
}

func (s *Sup) step() (again bool) {
	switch {
	case s.c.held && (s.Op == stopping || s.inOrder()):
		return false
	case s.Op == stopping:
		return s.stepStop()
	case s.Op == over:
		return false
	case s.inOrder():
		return s.stepInOrder()
	}
	return s.stepAtOnce()
}

// stepAtOnce (S10): the inits of one_for_one and simple_one_for_one may overlap.
func (s *Sup) stepAtOnce() bool {
	complete := len(s.rest) == 0
	for _, ch := range s.Children {
		if ch.due {
			ch.want()
		}
		complete = complete && ch.Started
	}
	if s.Op == starting && complete {
		return s.opOver()
	}
	return s.Op == idle && s.next()
}

// stepInOrder stops the marked children in reverse order, and then starts the due ones in order,
// one at a time (S8–S11).
func (s *Sup) stepInOrder() bool {
	for _, ch := range slices.Backward(s.Children) {
		if ch.halt {
			if ch.State != Stopping {
				ch.stop(group)
			}
			return false
		}
	}
	for _, ch := range s.Children {
		if ch.State == Wanted || ch.State == Placed || ch.State == Stopping {
			s.work()
			return false
		}
	}
	for _, ch := range s.Children {
		if ch.due {
			s.work()
			ch.want()
			return false
		}
	}
	if len(s.rest) > 0 {
		return false
	}
	if s.Op == starting || s.Op == working {
		return s.opOver()
	}
	return s.next()
}

// halted: the child is down in a group restart. A temporary one that had its run is gone (S3).
func (s *Sup) halted(ch *Child, avoid sup.NodeName) {
	ch.halt = false
	if ch.temporary() && ch.Started {
		s.remove(ch)
		return
	}
	ch.queueRestart(avoid)
}

// opOver: the start or the group restart is complete.
func (s *Sup) opOver() bool {
	was := s.Op
	s.Op = idle
	if was == starting {
		s.previous = nil
		s.c.emit(sup.Event{Type: sup.EventSupervisorStarted, Supervisor: s.Name})
		for _, key := range s.starters {
			s.c.end(key, "")
		}
		s.starters = nil
		s.subStarted()
	}
	return true
}

// next executes the oldest queued request.
func (s *Sup) next() bool {
	if len(s.queue) == 0 {
		return false
	}
	q := s.queue[0]
	s.queue = s.queue[1:]
	q.carryOut()
	return true
}

// failStart stops the started children in reverse order and removes the supervisor (S12).
func (s *Sup) failStart(code sup.Code) {
	s.undo = true
	s.beginStop(string(code), code)
}

// beginStop interrupts any operation. Queued requests and those waiting for a child to run fail
// immediately.
func (s *Sup) beginStop(reason string, failed sup.Code) {
	s.Op, s.Reason, s.failed = stopping, reason, failed
	s.touch()
	for _, q := range s.queue {
		s.c.end(q.key, s.refusal())
	}
	s.queue, s.rest = nil, nil
	for _, ch := range s.Children {
		ch.halt, ch.due, ch.turn = false, false, nil
		if ch.State == Wanted {
			ch.State = Down
		}
		ch.answer(s.refusal())
	}
}

// stepStop (S13): strictly reverse start order, one at a time, each waited for, or all at once.
func (s *Sup) stepStop() bool {
	for _, ch := range slices.Backward(s.Children) {
		switch {
		case ch.owed:
			ch.owed, ch.State = false, Down
			return true
		}
		switch ch.State {
		case Stopping:
		case Placed, Running:
			ch.stop(shutdown)
		default:
			s.remove(ch)
			return true
		}
		if !s.together() {
			return false
		}
	}
	if len(s.Children) > 0 {
		return false
	}
	s.Op = over
	if s.undo {
		s.c.Sups = slices.DeleteFunc(s.c.Sups, func(x *Sup) bool {
			return x == s || x.created >= s.created && strings.HasPrefix(string(x.Name), string(s.Name)+"/")
		})
		if s.previous != nil {
			s.previous.returned = s.c.Index
			s.c.Sups = append(s.c.Sups, s.previous)
		}
	} else {
		s.c.emit(sup.Event{Type: sup.EventSupervisorStopped, Supervisor: s.Name, Reason: s.Reason})
	}
	for _, key := range s.starters {
		s.c.end(key, s.failed)
	}
	for _, key := range s.stoppers {
		s.c.end(key, "")
	}
	s.subStopped()
	return false
}
