package fsm

import (
	"slices"
	"time"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/fastcbor"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// txn is a change of the state in progress, usually one Apply call. Only its methods modify the state.
// Each txn has a number, State.rev. Records that it has copied carry that number and may be modified in
// place, because no reader has seen them.
type txn struct {
	*State
	applied Applied
	// unanswered maps the idempotency keys of this entry's pending requests to their positions in
	// Applied.Results. complete writes the final result there and deletes the key.
	unanswered map[string]int
	// gone holds the children removed by this entry, so that their replacements are not reported
	// twice.
	gone map[sup.Key]bool
	// touched are the supervisors that changed since they advanced.
	touched []*supervisor
	// childBudget is how many more children this entry may free from lost sessions or add to starting
	// supervisors. It begins at Entry.Most.
	childBudget int
	// agreed is the entry's Agreed.
	agreed int64
	// unresponsive is the entry's Unresponsive.
	unresponsive *Unresponsive
	// countedOp is a copy that countInitDone made in this entry and may modify again.
	countedOp *Op
	// by names the client whose request is being executed, if revisions record it.
	by string
	// edits counts the changes to records.
	edits int
	// pacing is set while pace runs.
	pacing bool
	// editedTrees may have changed in size, and limitChanged is set if retained_bytes may have.
	editedTrees  []*tree
	limitChanged bool
	// unleased is the child whose Unleased report is being applied.
	unleased sup.Key
	// explained is the report that is being applied, if it gives the cause of an exit.
	explained *Report
}

// begin starts a transaction. It takes effect as it goes; there is no commit or rollback.
func (s *State) begin() *txn {
	s.rev++
	return &txn{State: s}
}

// edit returns a copy of a supervisor's record that the current entry may modify.
func (tx *txn) edit(sv *supervisor) *Supervisor {
	if sv.record.rev != tx.rev {
		h := *sv.record
		h.rev = tx.rev
		sv.record = &h
	}
	tx.touch(sv)
	return sv.record
}

// editOp gives a supervisor a copy of its operation that the caller may modify.
func (tx *txn) editOp(sv *supervisor) *Op {
	rec := tx.edit(sv)
	rec.Op = new(*rec.Op)
	return rec.Op
}

// editChild returns a copy of a child's record that this entry may modify. Key, Seat, Phase,
// Wants, Due and Node are indexed: change them only with requestPlacement, cancelStart, assignNode
// and free.
func (tx *txn) editChild(sv *supervisor, c *Child) *Child {
	tx.touch(sv)
	if sv.steps != nil {
		sv.steps.watched[c.Key.Child] = needsScan
	}
	if c.rev == tx.rev {
		return c
	}
	e := *c
	e.rev, e.noted = tx.rev, false
	ordered.Set(&sv.children, &e)
	switch {
	case e.Wants:
		tx.wanting.set(&e)
	case e.Node != "":
		tx.member(e.Node).indexOf(&e).set(&e)
	}
	return &e
}

// editSlot is editChild for a change that the leader must see. It lists the child in Applied.Changed.
func (tx *txn) editSlot(sv *supervisor, c *Child) *Child {
	c = tx.editChild(sv, c)
	if !c.noted && !tx.gone[c.Key] {
		tx.applied.Changed = append(tx.applied.Changed, c.Key)
	}
	c.noted = true
	return c
}

// noteNode lists a node in Applied.Nodes, so that the leader sees its change.
func (tx *txn) noteNode(n sup.NodeName) {
	if !slices.Contains(tx.applied.Nodes, n) {
		tx.applied.Nodes = append(tx.applied.Nodes, n)
	}
}

// requestPlacement queues an unplaced child for placement. A nested supervisor needs no node and
// starts immediately.
func (tx *txn) requestPlacement(sv *supervisor, c *Child) *Child {
	if c.Phase != Unplaced || c.Wants || c.Why != whyNone {
		panic("fsm: slot guard: only a free slot can want a node")
	}
	c = tx.editSlot(sv, c)
	if c.Due {
		c.Due = false
		sv.dues--
	}
	sv.adoptCurrentSpec(c)
	c.Halted = false
	if c.IsSupervisor() {
		tx.startSub(sv, c)
		return c
	}
	tx.claimCheckpoint(sv, c) // a passive or scheduled child may have got another behavior
	c.Wants, c.Seat = true, tx.nextTicket()
	sv.wants++
	tx.wanting.add(c)
	return c
}

// adoptCurrentSpec gives a child that is being edited its currentSpec.
func (sv *supervisor) adoptCurrentSpec(c *Child) {
	if spec := sv.currentSpec(c); spec != c.Spec {
		sv.replicas.remove(c)
		c.Spec = spec
		sv.replicas.add(c)
	}
}

// queueStart queues an unplaced child to start: immediately, or after its siblings if the strategy orders
// starts (S10).
func (tx *txn) queueStart(sv *supervisor, c *Child) *Child {
	if c.Schedule != nil {
		return tx.makeIdle(sv, c)
	}
	if !sv.record.Spec.Strategy.InOrder() && len(c.Spec.After) == 0 {
		return tx.requestPlacement(sv, c)
	}
	if !c.isDown() {
		panic("fsm: slot guard: only a free slot can be due")
	}
	c = tx.editSlot(sv, c)
	c.Due, c.Halted = true, false
	sv.dues++
	if sv.dues == 1 || c.Order < sv.dueFrom {
		sv.dueFrom = c.Order
	}
	return c
}

// cancelStart withdraws a child's pending start, whether it waits for a node or for its siblings.
func (tx *txn) cancelStart(sv *supervisor, c *Child) *Child {
	if !c.awaitsStart() {
		return c
	}
	c = tx.editSlot(sv, c)
	if c.Due {
		sv.dues--
	} else {
		sv.wants--
		tx.wanting.drop(c.Seat)
	}
	c.Wants, c.Due, c.Seat, c.NotBefore, c.Avoid, c.PendingReason = false, false, 0, 0, nil, ""
	return c
}

// assignNode places a waiting child on a member. The entry's index becomes its incarnation.
func (tx *txn) assignNode(sv *supervisor, c *Child, m *member) {
	c = tx.editSlot(sv, c)
	tx.wanting.drop(c.Seat)
	sv.wants--
	c.Phase, c.Wants, c.NotBefore, c.PendingReason = Placed, false, 0, ""
	c.Node, c.Session, c.Inc = m.node.Name, m.node.Session, sup.Incarnation{Gen: tx.gen, Index: tx.index}
	c.Seat, c.Keep = tx.nextTicket(), c.keepsByDefault(sv.record)
	tx.setMoveTarget(c, "")
	m.slots.add(c)
	sv.occupy(c.Node, 1)
	if c.Schedule != nil {
		tx.countAttempt(c)
	}
}

// free makes a slot Unplaced, records the exit of its incarnation and emits child_stopped (S44).
func (tx *txn) free(sv *supervisor, c *Child, reason sup.ExitReason, detail string) *Child {
	if c.Phase == Unplaced {
		panic("fsm: slot guard: a free slot is freed")
	}
	c = tx.editSlot(sv, c)
	if c.Node != "" {
		m := tx.member(c.Node)
		from := m.indexOf(c)
		from.drop(c.Seat)
		if from == &m.lost {
			tx.lostSlots--
		}
	}
	sv.occupy(c.Node, -1)
	if c.Phase == Running {
		tx.countRunning(sv, c, -1)
	}
	e := sup.Event{
		Type: sup.EventChildStopped, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Reason: string(reason),
		Incarnation: c.Inc.Token(),
	}
	exit := &Exit{Reason: reason, Detail: truncate(detail, MaxDetail), At: tx.wall}
	if r := tx.explanation(c); r != nil {
		exit.Cause, exit.ExitStatus = truncate(r.Cause, maxReason), r.ExitStatus
		exit.Leftovers = truncate(r.Leftovers, maxReason)
		e.Exit = sup.Exit{Reason: reason, Detail: exit.Detail, Cause: exit.Cause}.Bare()
	} else if tx.has(feature.ExactEvents) {
		e.Exit = tx.bareExit(detail)
	}
	if tx.has(feature.ExitCauses) {
		e.Cause = tx.exitCause(c, reason, detail)
	}
	tx.emit(e)
	stopTimedOut := reason == sup.ExitKilled && c.Phase == Stopping && c.StopTimeout() != 0
	if stopTimedOut && tx.has(feature.ReportedKills) {
		tx.reportKill(Kill{Key: c.Key, Cause: e.Cause})
	}
	if exit.Leftovers != "" {
		tx.reportLeftovers(Kill{Key: c.Key, Cause: exit.Leftovers})
	}
	exit.LongestRun = tx.longestRun(c)
	tx.recordRunTime(c)
	tx.recordAttemptExit(c, reason, detail)
	tx.pauseDeliveries(c, exit)
	c.LastExit, c.RevertedExit, c.Exchanged = exit, nil, 0
	c.Unmovable, c.Readiness, c.Keep, c.Fenced = false, nil, false, false
	if c.Why != WhyMove {
		tx.setMoveTarget(c, "")
	}
	c.Phase, c.Seat, c.Avoid, c.Hanging, c.PID, c.Now = Unplaced, 0, nil, false, 0, false
	c.Node, c.Session, c.Inc, c.DisconnectedAt = "", sup.Session{}, sup.Incarnation{}, 0
	return c
}

// stopSlot moves a Placed or Running slot to Stopping. why determines what happens after the stop.
func (tx *txn) stopSlot(sv *supervisor, c *Child, why Why) {
	c = tx.editChild(sv, c)
	if tx.observeStop != nil {
		tx.observeStop(c, why)
	}
	switch c.Phase {
	case Unplaced:
		panic("fsm: slot guard: a free slot is stopped")
	case Running:
		tx.countRunning(sv, c, -1)
	}
	if c.Phase != Stopping {
		tx.editSlot(sv, c)
	}
	c.Phase, c.Why = Stopping, why
	if c.IsSupervisor() {
		tx.stopSub(c)
	}
}

// drop removes a child's record. Requests waiting for its removal succeed; those waiting for it to
// run fail with p.
func (tx *txn) drop(sv *supervisor, c *Child, p *sup.Problem) {
	if c.Phase != Unplaced {
		panic("fsm: slot guard: a held slot is removed")
	}
	c = tx.editSlot(sv, tx.cancelStart(sv, c))
	tx.setMoveTarget(c, "")
	if c.Schedule != nil {
		tx.cancelRun(c)
		sv.scheduled--
	}
	ordered.Delete(&sv.children, c.Key.Child)
	sv.replicas.remove(c)
	tx.releaseNames(sv, c)
	tx.recordRemoved(sv, c)
	tx.dropFromApply(sv, c)
	if c.IsSupervisor() {
		sv.subs--
	}
	tx.detachCheckpoint(sv, c)
	tx.disposeState(sv, c)
	sv.kept -= c.Kept.size()
	if tx.gone == nil {
		tx.gone = map[sup.Key]bool{}
	}
	tx.gone[c.Key] = true
	for _, w := range c.Waiters {
		switch {
		case w.Gone:
			tx.complete(w.Key, &Outcome{Supervisor: c.Key.Supervisor, Child: c.Key.Child})
		case p == nil:
			panic("fsm: stop: a request still waits for a removed child")
		default:
			tx.complete(w.Key, &Outcome{Supervisor: c.Key.Supervisor, Child: c.Key.Child, Problem: p})
		}
	}
}

// setMoveTarget records the node to which a rebalance moves c, which must be editable.
func (tx *txn) setMoveTarget(c *Child, n sup.NodeName) {
	if c.Toward != "" {
		tx.pendingMoves--
	}
	c.Toward = n
	if n != "" {
		tx.pendingMoves++
	}
}

// nextTicket returns the next value of the counter that orders seats, stopped supervisors and messages.
func (tx *txn) nextTicket() uint64 {
	tx.ticket++
	return tx.ticket
}

// touch notes that a supervisor changed.
func (tx *txn) touch(sv *supervisor) {
	tx.checkStackDepth()
	if !sv.touched {
		sv.touched = true
		tx.edited.add(sv.record.Name, tx.rev)
		tx.touched = append(tx.touched, sv)
	}
}

// insertMember inserts m at position i of the members.
func (tx *txn) insertMember(i int, m *member) {
	tx.members, tx.byName[m.node.Name] = slices.Insert(tx.members, i, m), m
}

// stampStatus records the time of a node's status change.
func (tx *txn) stampStatus(n *Node) {
	if tx.has(feature.StatusTimes) {
		n.Since = tx.wall
	}
}

// countRunning records that c enters (1) or leaves (-1) the Running phase.
func (tx *txn) countRunning(sv *supervisor, c *Child, by int) {
	sv.active += by
	if c.Node != "" {
		tx.member(c.Node).running.update(c, by)
	}
}

// emit adds an event to the history (S44).
func (tx *txn) emit(e sup.Event) {
	e.ID, e.Index, e.Time = tx.history.newest+1, tx.index, time.Unix(0, tx.wall).UTC()
	h := &tx.history
	h.event = e
	encoded, err := fastcbor.Append(h.scratch[:0], &h.event)
	if err != nil {
		panic("fsm: history: an event does not encode: " + err.Error())
	}
	h.scratch, h.event = encoded, sup.Event{}
	h.add(encoded, tx.settings.EventHistory)
}

// newChild appends a child's record without starting it.
func (tx *txn) newChild(sv *supervisor, spec *sup.ChildSpec) *Child {
	rec := tx.edit(sv)
	rec.NextOrder++
	c := &Child{Key: sup.Key{Supervisor: rec.Name, Child: spec.ID}, Order: rec.NextOrder, rev: tx.rev}
	c.Spec, c.Stateful = sv.storedSpec(spec, tx.options), tx.isStateful(spec)
	if spec.Schedule != nil {
		c.Schedule = &ScheduleState{}
		tx.disarm(c.Schedule, gapCreated)
		sv.scheduled++
	}
	ordered.Add(&sv.children, c)
	sv.replicas.add(c)
	tx.releaseStaleNames(c)
	tx.assignNames(rec.Name, *spec)
	if c.IsSupervisor() {
		sv.subs++
	}
	tx.attachCheckpoint(sv, c)
	return c
}

// addChild appends a child to the start order (S6) and queues its start.
func (tx *txn) addChild(sv *supervisor, spec sup.ChildSpec) *Child {
	return tx.queueStart(sv, tx.newChild(sv, &spec))
}

// countInitDone decrements the number of children for which a starting supervisor waits.
func (tx *txn) countInitDone(sv *supervisor) {
	if !sv.record.starting() {
		return
	}
	if sv.record.Op != tx.countedOp {
		tx.countedOp = new(*sv.record.Op)
	}
	tx.countedOp.Left--
	tx.edit(sv).Op = tx.countedOp
}

// forget removes the record of a stopped supervisor.
func (tx *txn) forget(sv *supervisor) {
	if sv.record.Status != sup.StatusStopped || sv.children.Len() > 0 {
		panic("fsm: stop: a supervisor that is not stopped is forgotten")
	}
	ordered.Delete(&tx.supervisors, sv.record.Name)
	tx.edited.add(sv.record.Name, tx.rev)
	tx.stopped = slices.DeleteFunc(slices.Clone(tx.stopped), func(n sup.Name) bool { return n == sv.record.Name })
}

// recordRunTime resets the backoff and the suspicion (S46) of a child that ran long enough.
func (tx *txn) recordRunTime(c *Child) {
	ranLong := c.Since != 0 && c.backoff().RanLong(sup.Duration(tx.clock-c.Since))
	if ranLong {
		c.Crashes, c.Probation = 0, false
	}
	if (ranLong || c.Proven == 0) && tx.has(feature.SecretProbation) {
		c.Proven = c.StartedAt
	}
	if c.Suspect != nil && c.Suspect.Inc != c.Inc && !tx.onTrial(c) {
		c.Suspect = nil
	}
	c.Since = 0
}

// forgetOrphan drops the record of an orphan that is dead.
func (tx *txn) forgetOrphan(o Orphan) {
	tx.orphans.remove(o)
	tx.noteNode(o.Node) // eligibility has changed
}

func (tx *txn) forgetOrphans(n sup.NodeName) {
	for _, o := range tx.Orphans(n) {
		tx.forgetOrphan(o)
	}
}

// retryPlacement clears the pending reason of a child or subtree, so that the leader evaluates it
// again and answers new waiters.
func (tx *txn) retryPlacement(c *Child) {
	switch {
	case c.PendingReason != "":
		c = tx.editSlot(tx.supervisors.Get(c.Key.Supervisor), c)
		c.PendingReason = ""
	case c.IsSupervisor() && c.Phase == Placed:
		for c := range tx.subtree(c).children.All() {
			tx.retryPlacement(c)
		}
	}
}
