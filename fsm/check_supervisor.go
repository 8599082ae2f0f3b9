package fsm

import (
	"cmp"
	"fmt"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// checkChildren verifies the invariants that concern one child record at a time.
func (s *State) checkChildren() error {
	for sv := range s.supervisors.All() {
		var order uint64
		for c := range sv.children.All() {
			if c.Key.Supervisor != sv.record.Name {
				return fmt.Errorf("C4: child %s is listed under supervisor %q", c.Key, sv.record.Name)
			}
			if c.Order <= order || c.Order > sv.record.NextOrder {
				return fmt.Errorf("C4: child %s has order %d after %d, next %d", c.Key, c.Order, order, sv.record.NextOrder)
			}
			order = c.Order
			if err := cmp.Or(s.checkSlot(sv, c), s.checkSub(c), s.checkSchedule(c)); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkTree verifies that a supervisor's record matches its children. For each request key, it adds
// the number of places in which the request waits to waits.
func (s *State) checkTree(sv *supervisor, waits map[string]int) error {
	rec := sv.record
	if len(rec.Spec.Children) > 0 {
		return fmt.Errorf("C4: supervisor %q has children in both its spec and its records", rec.Name)
	}
	outstanding := 0
	for c := range sv.children.All() {
		if !c.Started() {
			outstanding++
		}
		for _, w := range c.Waiters {
			waits[w.Key]++
		}
	}
	if err := s.checkOp(sv, outstanding, waits); err != nil {
		return err
	}
	if err := s.checkRollout(sv); err != nil {
		return err
	}
	if err := s.checkOrder(sv); err != nil {
		return err
	}
	if (s.has(feature.SortedWindows) || !s.has(feature.DelayedRestarts)) && !s.validWindow(rec) { // see migrateToV3
		return fmt.Errorf("C7: supervisor %q has window %v at %d, max %d", rec.Name, rec.Stamps, s.clock, rec.intensity().MaxRestarts)
	}
	return nil
}

// checkSlot verifies invariants C1 and C2 for one child.
func (s *State) checkSlot(sv *supervisor, c *Child) error {
	bad := func(why string) error {
		return fmt.Errorf("C1: slot %s is %s, wants=%t, why=%s, node=%q, incarnation=%s, seat=%d: %s", c.Key, c.Phase, c.Wants, c.Why,
			c.Node, c.Inc, c.Seat, why)
	}
	stopping := sv.record.stopping()
	ordersStarts := sv.record.Spec.Strategy.InOrder() || s.has(feature.Dependencies)
	mayBeDue := c.Phase == Unplaced && !c.Wants && c.Why == whyNone && !stopping
	needsSeat := c.Wants || c.Phase != Unplaced
	// A sub-supervisor that exits while a message to its path is due starts at once, but keeps the delay.
	delayed := c.NotBefore != 0 && !c.IsSupervisor()
	switch {
	case c.Phase > Stopping || c.Why > WhyHalt || c.Part > PartStarts:
		return bad("no such phase")
	case c.Phase == Unplaced && (c.Node != "" || !c.Session.IsZero() || !c.Inc.IsZero()):
		return bad("a free slot has a holder")
	case c.Phase != Unplaced && (c.Wants || delayed || c.PendingReason != ""):
		return bad("a held slot awaits placement")
	case c.Due && (!mayBeDue || !ordersStarts):
		return bad("due to start in a state that forbids it")
	case !c.Wants && (delayed && !c.Due || c.PendingReason != ""):
		return bad("delayed or pending without awaiting placement")
	case c.Halted && (c.Phase != Unplaced || c.awaitsStart()):
		return bad("stopped manually but scheduled to run")
	case c.Now && c.Phase != Stopping:
		return bad("marked for killing but not stopping")
	case c.Phase == Unplaced && c.Hanging:
		return bad("hanging but not placed")
	case c.Phase == Stopping && c.Why == whyNone:
		return bad("stopping without a reason")
	case c.isActive() && c.Why != whyNone:
		return bad("has a stop reason but is not stopping")
	case c.Phase == Unplaced && c.Why != whyNone && (!s.onHold || c.Wants):
		return bad("a stop is deferred although the state is not held")
	case c.IsSupervisor() && c.hasOrWantsNode():
		return bad("a supervisor cannot be placed on a node")
	case !c.IsSupervisor() && (c.Seat != 0) != needsSeat || c.Seat > s.ticket:
		return bad("invalid seat")
	case c.Wants && stopping:
		return bad("awaits placement while its supervisor is stopping")
	case c.Phase == Stopping && stopping && c.Why != whyShutdown && c.Why != WhyTerminate:
		return bad("restarting while its supervisor is stopping")
	case c.Part == partNone && c.Swap != nil:
		return bad("retains a previous spec outside an apply")
	case c.Part != partNone && !sv.record.applying():
		return bad("belongs to an apply that is not in progress")
	case c.stoppedByApply() && !sv.isBeingRemoved(c):
		return bad("marked for removal but not being removed")
	case c.Part == PartStarts && !sv.isBeingStarted(c):
		return bad("marked for starting but not being started")
	case !c.Started() && c.staysDown() && !stopping:
		return bad("never started and not scheduled to start")
	case c.Phase == Running && c.LastNode != c.Node:
		return bad("running on a node other than its last node")
	case c.Toward != "" && (c.Phase == Placed || c.Toward == c.Node):
		return bad("C10: the move targets its current node, or the child is already placed")
	case len(c.Waiters) > 0 && c.staysDown():
		return bad("a request waits for an idle slot")
	}
	if c.Disconnected() {
		if n := s.Node(c.Node); n == nil || n.Status != MemberDown || n.Session != c.Session || !c.SurvivesDisconnect() {
			return bad("C2: only a keep slot on a down node can be disconnected")
		}
		return nil
	}
	if c.Phase == Unplaced || c.IsSupervisor() {
		return nil
	}
	m := s.member(c.Node)
	if m != nil && s.isLost(c) {
		return nil
	}
	placedInThisGeneration := c.Session.Gen == s.gen && c.Inc.Gen == s.gen && c.Inc.Index <= s.index
	if !m.isLiveIn(c.Session) || !placedInThisGeneration {
		return fmt.Errorf("C2: slot %s is held by %s in session %s, incarnation %s, at entry %d of generation %d",
			c.Key, c.Node, c.Session, c.Inc, s.index, s.gen)
	}
	return nil
}

// hasOrWantsNode reports whether c has any field that only the placement on a node sets.
func (c *Child) hasOrWantsNode() bool {
	return c.Wants || c.Node != "" || !c.Inc.IsZero() || c.Seat != 0
}

// isBeingRemoved reports whether the apply in progress can still remove or replace a child that it stops.
func (sv *supervisor) isBeingRemoved(c *Child) bool {
	leftBehind := c.Part == partGone && c.isDown()
	return !c.awaitsStart() && !leftBehind && sv.record.Op.Next != nil
}

// isBeingStarted reports whether a child whose start the apply awaits is on its way to running. Outside
// a rolling update, a worker must not begin to start before the manifest is adopted.
func (sv *supervisor) isBeingStarted(c *Child) bool {
	if c.Phase == Running || c.isDown() {
		return false
	}
	awaitsAdoption := sv.record.Op.Next != nil && !sv.inRollingUpdate()
	workerIsStarting := !c.Due && c.Why == whyNone && !c.IsSupervisor()
	return !awaitsAdoption || !workerIsStarting
}

// checkSub checks that a sub-supervisor's child record matches its supervisor record.
func (s *State) checkSub(c *Child) error {
	if !c.IsSupervisor() {
		return nil
	}
	status := sup.StatusStopped
	sub := s.subtree(c)
	if sub != nil {
		status = sub.record.Status
	}
	fits := false
	switch c.Phase {
	case Unplaced:
		fits = status == sup.StatusStopped
	case Placed:
		fits = status == sup.StatusStarting || status == sup.StatusStopping
	case Running:
		fits = status == sup.StatusRunning || status == sup.StatusStopping
	case Stopping:
		fits = status == sup.StatusStopping
	}
	if !fits {
		return fmt.Errorf("C14: child %s is %s, and the supervisor is %s", c.Key, c.Phase, status)
	}
	return nil
}

// checkOp verifies invariant C5, and adds the requests that wait for the operation to waits. outstanding
// is the number of children whose first start is not over.
func (s *State) checkOp(sv *supervisor, outstanding int, waits map[string]int) error {
	rec := sv.record
	bad := func(why string) error {
		return fmt.Errorf("C5: supervisor %q is %s with operation %+v and %d children: %s",
			rec.Name, rec.Status, rec.Op, sv.children.Len(), why)
	}
	for _, q := range rec.Queue {
		waits[q.Key]++
	}
	switch op := rec.Op; rec.Status {
	case sup.StatusStarting:
		if !rec.starting() || op.Left != outstanding+len(op.Rest) || op.Left == 0 && !rec.Spec.Strategy.InOrder() {
			return bad(fmt.Sprintf("%d first inits are outstanding", outstanding))
		}
	case sup.StatusRunning:
		stalled := rec.queuesWithoutOperation() && (rec.Queue[0].ApplyManifest == nil || !s.has(feature.ProtectedStarts))
		restartsGroup := op != nil && op.Kind == OpGroup && rec.Spec.Strategy.InOrder()
		validOp := op == nil || rec.applying() || rec.restarting() || restartsGroup
		if stalled || !validOp {
			return bad("running with a stalled queue or an invalid operation")
		}
		if rec.applying() {
			if err := s.checkChange(sv); err != nil {
				return err
			}
		}
	case sup.StatusStopping:
		if op == nil || op.Kind != opStopping || len(rec.Queue) > 0 {
			return bad("stopping without a stop operation, or with queued requests")
		}
		if rec.stopsTogether() {
			for c := range sv.children.All() {
				if !s.onHold && (c.Phase != Stopping || op.Now && !c.Now) {
					return bad("a concurrent stop missed a child")
				}
			}
			if !s.onHold && sv.children.Len() == 0 {
				return bad("the stop is not waiting for any child")
			}
			break
		}
		if last := ordered.Last(&sv.children); !s.onHold && (last == nil || last.Phase != Stopping || last.Order != op.Cursor) {
			return bad("the stop is not waiting for any child")
		}
	case sup.StatusStopped:
		if op != nil || len(rec.Queue) > 0 || sv.children.Len() > 0 || rec.Stopped == 0 {
			return bad("stopped but not cleaned up")
		}
	default:
		return bad("no such status")
	}
	if rec.Op != nil {
		for _, k := range rec.Op.Starters {
			waits[k]++
		}
		for _, k := range rec.Op.Waiters {
			waits[k]++
		}
	}
	if len(rec.Queue) > maxQueue {
		return bad("its queue is too long")
	}
	return nil
}

// checkOrder checks a supervisor whose children start in order. No progress is expected while the
// state is Held.
func (s *State) checkOrder(sv *supervisor) error {
	rec := sv.record
	bad := func(why string) error {
		return fmt.Errorf("C11: supervisor %q is %s with operation %+v, %d busy, %d due: %s",
			rec.Name, rec.Status, rec.Op, sv.busy(), sv.dues, why)
	}
	if !rec.Spec.Strategy.InOrder() || rec.stopping() || rec.Status == sup.StatusStopped || s.onHold {
		return nil
	}
	starting := 0
	for c := range sv.children.All() {
		if c.Wants || c.Phase == Placed && !sv.inStoppingGroup(c) {
			starting++
		}
		if c.Due && c.Order < sv.dueFrom {
			return bad(fmt.Sprintf("%s is due but precedes the scan position", c.Key))
		}
	}
	stopsGroup := rec.stopsGroup()
	switch {
	case starting > 1:
		return bad("several children are starting")
	case sv.dues > 0 && sv.busy() == 0 && !stopsGroup:
		return bad("children are due but none is starting")
	case (rec.Op != nil) != sv.inTransition():
		return bad("the operation does not match the children's state")
	case !stopsGroup && rec.Op != nil && rec.Op.Cursor != 0 && rec.Op.Next == nil:
		return bad("a cursor is set but no group is stopping")
	case stopsGroup && rec.Op.Cursor < rec.Op.Down:
		return bad("the cursor is not in the group")
	}
	for c := range sv.children.All() {
		switch {
		case !sv.inStoppingGroup(c):
		case c.isDown() && !s.has(feature.GroupRerunsIdle): // see migrate
		case c.Order > rec.Op.Cursor && !c.Due && !c.stoppedByApply() && !c.Halted:
			return fmt.Errorf("C12: %s is behind the cursor of %+v, and %s", c.Key, rec.Op, c.Phase)
		case c.Order == rec.Op.Cursor && c.Phase != Stopping:
			return fmt.Errorf("C12: %s is at the cursor of %+v, and %s", c.Key, rec.Op, c.Phase)
		case c.Wants:
			return fmt.Errorf("C12: %s awaits placement while its group is stopping", c.Key)
		}
	}
	return nil
}

// checkChange checks a supervisor during an apply. No progress is expected while the state is Held.
func (s *State) checkChange(sv *supervisor) error {
	op := sv.record.Op
	bad := func(why string) error {
		return fmt.Errorf("C13: supervisor %q has operation %+v and %d children: %s", sv.record.Name, op, sv.children.Len(), why)
	}
	starts, leaves := 0, 0 // the children whose start, and whose stop, the apply awaits
	for c := range sv.children.All() {
		switch {
		case c.Part == PartStarts:
			starts++
		case c.stoppedByApply() && c.Phase != Unplaced:
			leaves++
			if op.Singly {
				continue
			}
			if op.Down == 0 && op.Cursor != 0 && c.Order > op.Cursor {
				return bad(fmt.Sprintf("%s is behind the cursor, and %s", c.Key, c.Phase))
			}
			if op.Down == 0 && c.Order == op.Cursor && c.Phase != Stopping {
				return bad(fmt.Sprintf("%s is at the cursor, and %s", c.Key, c.Phase))
			}
		}
	}
	switch {
	case op.Left != starts:
		return bad(fmt.Sprintf("%d children are starting", starts))
	case s.onHold || op.Down != 0 || sv.record.awaitsRollout(): // the apply waits for the hold, a group or its rollout
	case op.Next != nil && leaves == 0 && !(op.Singly && starts > 0):
		return bad("no child is left to stop")
	case op.Next == nil && starts == 0 && !sv.inTransition():
		return bad("the operation has no work left")
	}
	return nil
}
