package leader

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// Bounds on concurrent moves from one node. Starting and stopping processes competes for CPU, so
// moving a few commands at a time minimizes the downtime of each. Go children start and stop
// immediately, so a whole entry of them moves together.
const (
	MaxCommandMoves = 4
	MaxMoves        = MaxCommands - 1 // and the Leave that they follow
)

// laneHoldTime is how long a move occupies its lane. A slower move is waiting rather than using
// CPU, so the next one may begin.
const laneHoldTime = 200e6

// moves tracks children that are moving off draining nodes or for a rebalance. The work to do is in
// the replicated state; this only limits the load on each node.
type moves struct {
	open   map[sup.Key]*move
	busy   map[sup.Name]int // open moves by supervisor
	of     map[sup.NodeName]*departure
	turns  map[sup.Key]int // uncommitted moves by replica set
	lookAt Instant         // when to scan the departing nodes
}

// move tracks a child from its Move until it is running again, pending or removed.
type move struct {
	from sup.NodeName
	inc  sup.Incarnation // the one that is stopped
	lane int
	set  sup.Key
	at   Instant // of its Move's commit; never = not yet
	late bool    // it was slow and has released its lane
}

// The lanes of a departure.
const (
	laneCommands = iota
	laneOthers
	lanes
)

var laneWidth = [lanes]int{laneCommands: MaxCommandMoves, laneOthers: MaxMoves}

// A departing node's children are rescanned after every change if there are at most unthrottledScanSize.
// Each additional child delays the next scan by scanDelayPerChild, which bounds the leader's time spent
// scanning.
const (
	unthrottledScanSize = 1000
	scanDelayPerChild   = 1e3
)

// departure tracks a node whose children are moving away.
type departure struct {
	todo  [lanes][]sup.Key // children to move, as of the last scan
	open  [lanes]int       // moves under way
	next  Instant          // when to scan again
	rest  Instant          // earliest time at which a change triggers a scan
	stays int              // children that cannot move, as of the last scan
	waits int              // children that stop, or can't be moved yet
	jobs  int              // those of waits that are jobs or scheduled runs
	told  uint64           // stream on which the stop-in-place order was sent, or 0
	// needed has the dependencies of the children that have yet to move off a leaving node.
	needed map[sup.Key]bool
}

func newMoves() moves {
	return moves{turns: map[sup.Key]int{}, open: map[sup.Key]*move{}, busy: map[sup.Name]int{}, of: map[sup.NodeName]*departure{}}
}

// scheduleScan schedules a scan of the departures no later than at.
func (mv *moves) scheduleScan(at Instant) { mv.lookAt = min(mv.lookAt, at) }

// moveChildren proposes the next moves.
func (m *Machine) moveChildren() {
	mv := &m.moves
	if m.now < mv.lookAt {
		return
	}
	if mv.lookAt = never; m.st.Held() {
		mv.lookAt = m.now + m.st.Lease().H
		return
	}
	m.expireMoves()
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		all := n.Status == fsm.MemberDraining || v.leaving || v.restarting
		if !v.live || v.down || !all && m.st.Rebalancing() == 0 || m.skipsMoves(v) || !m.mayDrain(n) {
			delete(mv.of, n.Name)
			continue
		}
		d := mv.of[n.Name]
		if d == nil {
			d = &departure{}
			for _, o := range mv.open { // any order: they are counted
				if o.from == n.Name && !o.late {
					d.open[o.lane]++
				}
			}
			mv.of[n.Name] = d
		}
		m.depart(v, d, all)
	}
}

// expireMoves releases the lanes of slow moves. An uncommitted move keeps its lane, so that a
// stalled log does not stop children that it cannot restart.
func (m *Machine) expireMoves() {
	for _, o := range m.moves.open { // any order: each by itself
		switch {
		case o.late, o.at == never:
		case m.now < o.at+laneHoldTime:
			m.moves.scheduleScan(o.at + laneHoldTime)
		default:
			m.releaseLane(o)
			o.late = true
		}
	}
}

// releaseLane lets another move begin.
func (m *Machine) releaseLane(o *move) {
	if d := m.moves.of[o.from]; d != nil && !o.late {
		d.open[o.lane]--
	}
}

// depart advances one node's moves: of all its children, or only of those chosen by a Rebalance.
func (m *Machine) depart(v *member, d *departure, all bool) {
	if m.now >= d.next {
		m.listMoves(v, d, all)
	}
	m.moves.scheduleScan(d.next)
	w := &entryPlan{m: m, classes: map[class]*choice{}}
	unresponsive := m.unresponsiveNodes()
	var stops []lease.Stop
	for lane := range d.todo {
		for len(d.todo[lane]) > 0 && d.open[lane] < laneWidth[lane] {
			k := d.todo[lane][0]
			d.todo[lane] = d.todo[lane][1:]
			c := m.st.Child(k)
			if c == nil || c.Node != v.name || m.isMoving(c) {
				continue
			}
			switch m.decideMove(w, c, all) {
			case unfit:
				d.stays++
				if (!c.Unmovable || c.Toward != "") && feature.UnmovableMarks.In(m.st.Version()) {
					m.begin(c).Unfit = true
				}
			case goes:
				if d.needed[sup.Key{Supervisor: k.Supervisor, Child: c.Spec.ManifestID()}] && (v.forceAt == 0 || m.now < v.forceAt) {
					d.waits++
					continue
				}
				free, paced := m.st.MoveTurnsDuring(c, unresponsive)
				force := paced && (v.forceAt != 0 && m.now >= v.forceAt || m.mutant(MoveWithoutTurn))
				if paced && !force && free <= m.moves.turns[setOf(c)] {
					d.waits++
					continue
				}
				if !w.claimMemory(c) {
					d.waits++
					continue
				}
				if m.begin(c).Force = force; paced && !m.mutant(StopBeforeTurn) {
					continue // only the commit grants the turn; a new leader would otherwise spend it again
				}
				if c.Spec.Restart.OnNodeLoss() != sup.Remove { // a temporary one may run by the time of the commit: then it stays
					stops = append(stops, lease.Stop{Session: v.session, Key: k, Inc: c.Inc, Timeout: int64(c.ShutdownTimeout()), Move: true})
				}
			case cancelsMove:
				m.begin(c)
			case stays:
				d.stays++
			case waits:
				if d.waits++; c.Schedule != nil || c.Spec.IsJob() {
					d.jobs++
				}
			}
		}
	}
	// The decision to move is already committed or came from the node, so the stops are sent before
	// the Moves commit and the exit reports imply them. A lost stop is resent like any other.
	for v.connected() && len(stops) > 0 {
		n := min(len(stops), lease.MaxBatch)
		m.send(v.stream, lease.ToAgent{Stops: stops[:n:n]})
		stops = stops[n:]
	}
	m.stopInPlace(v, d)
}

// listMoves lists the children to move off a node. Moves begun by a previous leader count towards
// the limit.
func (m *Machine) listMoves(v *member, d *departure, all bool) {
	d.next, d.rest = m.now+m.st.Lease().H, m.now+Instant(m.st.CountOn(v.name)-unthrottledScanSize)*scanDelayPerChild
	d.todo, d.stays, d.waits, d.jobs = [lanes][]sup.Key{}, 0, 0, 0
	d.needed = m.neededByMoves(v)
	for c := range m.st.On(v.name) {
		switch {
		case m.isMoving(c), !v.departs(c):
		case c.Phase == fsm.Stopping && c.Why == fsm.WhyMove:
			m.open(c)
			m.moves.commit(c.Key, m.now)
		case !all && c.Toward == "":
		case c.Phase == fsm.Stopping:
			d.waits++
		default:
			d.todo[laneOf(c)] = append(d.todo[laneOf(c)], c.Key)
		}
	}
}

// neededByMoves returns the dependencies of the children that a leaving node has yet to hand over.
// They move last, so that those children can finish their requests.
func (m *Machine) neededByMoves(v *member) (needed map[sup.Key]bool) {
	if !v.leaving && !m.st.Node(v.name).Leaving() {
		return nil
	}
	needed, w := map[sup.Key]bool{}, &entryPlan{m: m, classes: map[class]*choice{}}
	for c := range m.st.On(v.name) {
		if len(c.Spec.After) == 0 || c.Spec.IsJob() {
			continue
		}
		if verdict := m.decideMove(w, c, true); verdict == stays || verdict == unfit {
			continue
		}
		for _, id := range c.Spec.After {
			needed[sup.Key{Supervisor: c.Key.Supervisor, Child: id}] = true
		}
	}
	return needed
}

// awaitsExits reports whether a child that is moving off a node still runs there. Such a move may
// have given up its lane.
func (m *Machine) awaitsExits(n sup.NodeName) bool {
	for k, o := range m.moves.open { // any order: one is enough
		if c := m.st.Child(k); o.from == n && c != nil && c.Inc == o.inc {
			return true
		}
	}
	return false
}

// isMoving reports whether a child is being moved off its node. A completed move onto that node
// does not count.
func (m *Machine) isMoving(c *fsm.Child) bool {
	o := m.moves.open[c.Key]
	if o != nil && o.inc != c.Inc {
		m.endMove(c.Key)
		return false
	}
	return o != nil
}

func laneOf(c *fsm.Child) int {
	if c.Spec.Behavior == sup.ExecBehavior {
		return laneCommands
	}
	return laneOthers
}

// verdict is the decision for one child of a departing node.
type verdict uint8

const (
	goes        verdict = iota
	cancelsMove         // the node that a Rebalance chose can't take it any more: Apply notes that
	stays               // it cannot move, and runs until its node stops
	waits
	unfit // no target can start its command, or the one that a Rebalance chose is full
)

// decideMove decides whether a child can move now. Its supervisor must allow it and another node must
// be eligible, because a drain never stops a child that cannot start elsewhere.
func (m *Machine) decideMove(w *entryPlan, c *fsm.Child, all bool) verdict {
	switch may := m.st.Moves(c); {
	case may.Stays != "", m.members[c.Node].restarting && !m.fitsElsewhere(c):
		return stays
	case !may.Now, m.moves.busy[c.Key.Supervisor] > 0 && m.st.Supervisor(c.Key.Supervisor).Spec.Strategy.InOrder():
		return waits
	}
	if !all {
		to := m.st.Node(c.Toward)
		switch {
		case to == nil || m.st.Ineligible(c, to) != "":
			return cancelsMove
		case m.st.NoRoom(c, to.Name, &m.placer.room) != "":
			return unfit
		case m.isCandidate(m.syncMember(to)):
			return m.checkTargets(c, []sup.Candidate{{Name: to.Name}})
		}
		return waits
	}
	t := m.targetOf(c)
	from := w.choiceFor(t)
	switch {
	case from.problem != nil, t.sel.Kind == sup.SelectCustom && !m.hasSelector(t.sel.Custom):
		return stays
	case len(from.eligible) == 0:
		return waits
	}
	return m.checkTargets(c, from.eligible)
}

// begin queues the Move of a child and returns it.
func (m *Machine) begin(c *fsm.Child) *fsm.Move {
	m.open(c)
	move := &fsm.Move{Key: c.Key, Inc: c.Inc}
	m.queues.own = append(m.queues.own, newItem(fsm.Command{Move: move}, 0))
	return move
}

// settle stops counting a move as uncommitted.
func (mv *moves) settle(o *move) {
	if mv.turns[o.set]--; mv.turns[o.set] == 0 {
		delete(mv.turns, o.set)
	}
}

// open begins to track a move, which occupies a lane.
func (m *Machine) open(c *fsm.Child) {
	mv, lane := &m.moves, laneOf(c)
	mv.open[c.Key] = &move{from: c.Node, inc: c.Inc, lane: lane, at: never, set: setOf(c)}
	mv.turns[setOf(c)]++
	mv.busy[c.Key.Supervisor]++
	if d := mv.of[c.Node]; d != nil {
		d.open[lane]++
	}
}

// commit notes that the Move of a child is committed.
func (mv *moves) commit(k sup.Key, at Instant) {
	if o := mv.open[k]; o != nil && o.at == never {
		mv.settle(o)
		o.at = at
		mv.scheduleScan(at + laneHoldTime)
	}
}

// endMove stops tracking a move and releases its lane.
func (m *Machine) endMove(k sup.Key) {
	mv := &m.moves
	o := mv.open[k]
	if o == nil {
		return
	}
	if delete(mv.open, k); o.at == never {
		mv.settle(o)
	}
	if mv.busy[k.Supervisor]--; mv.busy[k.Supervisor] == 0 {
		delete(mv.busy, k.Supervisor)
	}
	m.releaseLane(o)
	m.placer.releaseClaim(k)
	mv.lookAt = m.now
}

// moved updates a move's progress after its slot has changed.
func (m *Machine) moved(k sup.Key) {
	o := m.moves.open[k]
	if o == nil {
		return
	}
	c := m.st.Child(k)
	if c == nil || c.Phase == fsm.Running && c.Inc != o.inc || c.Phase == fsm.Unplaced && (!c.Wants || c.PendingReason != "" || c.NotBefore > 0) {
		m.endMove(k)
	} else if o.late && c.Inc != o.inc {
		m.moves.lookAt = m.now // see awaitsExits
	}
}

// noteMoveStopped tracks a move that a previous leader ordered but did not commit.
func (m *Machine) noteMoveStopped(r *fsm.Report) {
	if c := m.st.Child(r.Key); r.Kind == fsm.ReportMoved && m.moves.open[r.Key] == nil && c != nil && c.Inc == r.Inc {
		m.open(c)
	}
}

// noteMoveStarted ends a move when the new incarnation reports, so that the next move can share the
// report's entry.
func (m *Machine) noteMoveStarted(r *fsm.Report) {
	if o := m.moves.open[r.Key]; o != nil && r.Inc != o.inc && (r.Kind == fsm.ReportRunning || r.Kind == fsm.ReportInitFailed) {
		m.endMove(r.Key)
	}
}

// departuresWait schedules a rescan of nodes with blocked moves after slots changed.
func (m *Machine) departuresWait() {
	for _, d := range m.moves.of { // any order: each is looked at by itself
		if d.waits > 0 {
			d.next = min(d.next, max(m.now, d.rest))
			m.moves.scheduleScan(d.next)
		}
	}
}

// rescanMoves re-evaluates every departure after the set of movable children has changed.
func (m *Machine) rescanMoves() {
	for _, d := range m.moves.of { // any order: each is looked at by itself
		d.next = m.now
	}
	m.moves.lookAt = m.now
}

// stopInPlace tells a leaving node to stop its unmovable children once all others have moved.
func (m *Machine) stopInPlace(v *member, d *departure) {
	if d.stays == 0 || d.waits > d.jobs || d.open != [lanes]int{} || v.stream == nil || d.told == v.stream.id || !m.st.Node(v.name).Leaving() && !v.restarting {
		return
	}
	for _, todo := range d.todo {
		if len(todo) > 0 {
			return
		}
	}
	if m.awaitsExits(v.name) || d.jobs > 0 && m.awaitsJobs(v) {
		return
	}
	if m.ordersShutdown() {
		m.beginStopInPlace(v)
		return
	}
	d.told = v.stream.id
	m.send(v.stream, lease.ToAgent{Farewell: &lease.Farewell{StopInPlace: "the remaining children are temporary, or no other node can take them"}})
}
