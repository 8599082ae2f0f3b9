package leader

import (
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// Bounds on concurrent moves from one node. Starting and stopping processes competes for CPU, so
// moving a few commands at a time minimizes the downtime of each. Go children start and stop
// immediately, so a whole entry of them moves together.
const (
	MaxCommandMoves = 4
	MaxMoves        = MaxCommands - 1 // leaves room for the Leave that the moves follow
)

// laneHoldTime is how long a move occupies its lane. A slower move is waiting rather than using
// CPU, so the next one may begin.
const laneHoldTime = 200e6

// moves tracks children that are moving off draining nodes or for a rebalance. The work to do is in
// the replicated state; this only limits the load on each node.
type moves struct {
	open         map[sup.Key]*move           // the moves in progress
	bySupervisor map[sup.Name]int            // the number of open moves of each supervisor
	departures   map[sup.NodeName]*departure // the nodes whose children may move now
	turns        map[sup.Key]int             // the number of uncommitted moves of each replica set
	scanAt       Instant                     // when to scan the departing nodes
}

// move tracks a child from its Move until it is running again, pending or removed.
type move struct {
	from        sup.NodeName
	inc         sup.Incarnation // the incarnation that the move stops
	lane        int
	set         sup.Key // the child's replica set
	committedAt Instant // when the Move committed, or never; until then the move counts in moves.turns
	slow        bool    // the move has outlasted laneHoldTime and has released its lane
}

// A lane is a class of children with its own limit on concurrent moves from one node.
const (
	laneCommands = iota
	laneOthers
	lanes
)

var laneWidth = [lanes]int{laneCommands: MaxCommandMoves, laneOthers: MaxMoves}

// scanTimePerChild estimates the time to scan a departing node, which the Machine cannot measure.
const scanTimePerChild = 100 * time.Nanosecond

// departure tracks a node whose children are moving away.
type departure struct {
	todo              [lanes][]sup.Key // children to move, as of the last scan
	open              [lanes]int       // moves that occupy each lane; those that are slow do not count
	scanAt            Instant          // when to list the node's children again
	throttledUntil    Instant          // earliest time at which a change triggers a scan
	unmovable         int              // children that cannot move, as of the last scan
	blocked           int              // children that are stopping or cannot move yet
	blockedJobs       int              // the blocked children that are jobs or scheduled runs
	stopInPlaceStream uint64           // stream on which the stop-in-place order was sent, or 0
	// needed has the dependencies of the children that have yet to move off a leaving node.
	needed map[sup.Key]bool
	// pullsDue has the time until which moves wait for the pulls of each target that has lacked an image.
	pullsDue map[sup.NodeName]Instant
}

func newMoves() moves {
	return moves{
		turns: map[sup.Key]int{}, open: map[sup.Key]*move{},
		bySupervisor: map[sup.Name]int{}, departures: map[sup.NodeName]*departure{},
	}
}

// scheduleScan schedules a scan of the departures no later than at.
func (mv *moves) scheduleScan(at Instant) { mv.scanAt = min(mv.scanAt, at) }

// moveChildren proposes the next moves.
func (m *Machine) moveChildren() {
	mv := &m.moves
	if m.now < mv.scanAt {
		return
	}
	if mv.scanAt = never; m.st.Held() {
		mv.scanAt = m.now + m.st.Lease().H
		return
	}
	m.expireMoves()
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		all := n.Status == fsm.MemberDraining || v.leaving || v.restarting
		if !m.mayMoveFrom(v, n, all) {
			delete(mv.departures, n.Name)
			continue
		}
		d := mv.departures[n.Name]
		if d == nil {
			d = &departure{pullsDue: map[sup.NodeName]Instant{}}
			for _, o := range mv.open { // any order: the moves are only counted
				if o.from == n.Name && !o.slow {
					d.open[o.lane]++
				}
			}
			mv.departures[n.Name] = d
		}
		m.advanceDeparture(v, d, all)
	}
}

// mayMoveFrom reports whether children may move off a node now. all is set if the node gives up all
// of its children; otherwise only a rebalance moves any.
func (m *Machine) mayMoveFrom(v *member, n *fsm.Node, all bool) bool {
	hasMoves := v.isActive() && (all || m.st.Rebalancing() != 0)
	return hasMoves && !m.skipsMoves(v) && m.mayDrain(n)
}

// isOutOfTime reports whether a leaving node must move its remaining children without waiting.
func (v *member) isOutOfTime(now Instant) bool { return v.forceAt != 0 && now >= v.forceAt }

// hasGivenUpOnTurns reports whether a leaving node has waited in vain for the siblings of its replicas.
func (v *member) hasGivenUpOnTurns(now Instant) bool { return v.giveUpAt != 0 && now >= v.giveUpAt }

// expireMoves releases the lanes of slow moves. An uncommitted move keeps its lane, so that a
// stalled log does not stop children that it cannot restart.
func (m *Machine) expireMoves() {
	for _, o := range m.moves.open { // any order: the moves are independent
		switch {
		case o.slow, o.committedAt == never:
		case m.now < o.committedAt+laneHoldTime:
			m.moves.scheduleScan(o.committedAt + laneHoldTime)
		default:
			m.releaseLane(o)
			o.slow = true
		}
	}
}

// releaseLane lets another move begin.
func (m *Machine) releaseLane(o *move) {
	if d := m.moves.departures[o.from]; d != nil && !o.slow {
		d.open[o.lane]--
	}
}

// advanceDeparture advances one node's moves: of all its children, or only of those chosen by a
// Rebalance.
func (m *Machine) advanceDeparture(v *member, d *departure, all bool) {
	if m.now >= d.scanAt {
		m.listMoves(v, d, all)
	}
	m.moves.scheduleScan(d.scanAt)
	w := &entryPlan{m: m, classes: map[class]*choice{}}
	unresponsive := m.unresponsiveNodes()
	var stops []lease.Stop
	awaited := map[sup.Key]bool{} // the sets that have no turn for a child
	for lane := range d.todo {
		for len(d.todo[lane]) > 0 && d.open[lane] < laneWidth[lane] {
			k := d.todo[lane][0]
			d.todo[lane] = d.todo[lane][1:]
			c := m.st.Child(k)
			if c == nil || c.Node != v.name || m.isMoving(c) {
				continue
			}
			switch m.decideMove(w, c, all) {
			case verdictUnfit:
				d.unmovable++
				if (!c.Unmovable || c.Toward != "") && feature.UnmovableMarks.In(m.st.Version()) {
					m.queueMove(c).Unfit = true
				}
			case verdictMove:
				if d.needed[sup.Key{Supervisor: k.Supervisor, Child: c.Spec.ManifestID()}] && !v.isOutOfTime(m.now) {
					d.blocked++
					continue
				}
				free, paced := m.st.MoveTurnsDuring(c, unresponsive)
				force := paced && (v.isOutOfTime(m.now) || v.hasGivenUpOnTurns(m.now) || m.mutant(MoveWithoutTurn))
				if paced && !force && free <= m.moves.turns[setOf(c)] {
					d.blocked++
					awaited[setOf(c)] = true
					continue
				}
				if !w.claimMemory(c) {
					d.blocked++
					continue
				}
				if m.queueMove(c).Force = force; paced && !m.mutant(StopBeforeTurn) {
					continue // only the commit grants the turn; a new leader would otherwise spend it again
				}
				// A temporary child is not stopped early: it stays if it is running when the Move
				// commits.
				if c.Spec.Restart.OnNodeLoss() != sup.Remove {
					stops = append(stops, lease.Stop{
						Session: v.session, Key: k, Inc: c.Inc, Timeout: int64(c.ShutdownTimeout()), Move: true,
					})
				}
			case verdictCancel:
				m.queueMove(c)
			case verdictStay:
				d.unmovable++
			case verdictWait:
				if d.blocked++; c.Schedule != nil || c.Spec.IsJob() {
					d.blockedJobs++
				}
			}
		}
	}
	if m.now < v.giveUpAt && (m.awaitsExits(v.name) || m.anyStarts(awaited)) {
		v.giveUpAt = m.now + v.turnWait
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
	d.scanAt = m.now + m.st.Lease().H
	d.throttledUntil = m.restUntil(time.Duration(m.st.CountOn(v.name)) * scanTimePerChild)
	d.todo, d.unmovable, d.blocked, d.blockedJobs = [lanes][]sup.Key{}, 0, 0, 0
	d.needed = m.neededByMoves(v)
	for c := range m.st.On(v.name) {
		switch {
		case m.isMoving(c), !v.departs(c):
		case c.Phase == fsm.Stopping && c.Why == fsm.WhyMove:
			m.trackMove(c)
			m.moves.markCommitted(c.Key, m.now)
		case !all && c.Toward == "":
		case c.Phase == fsm.Stopping:
			d.blocked++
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
		if verdict := m.decideMove(w, c, true); verdict == verdictStay || verdict == verdictUnfit {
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

// anyStarts reports whether one of the sets has a replica that is starting.
func (m *Machine) anyStarts(sets map[sup.Key]bool) bool {
	for set := range sets { // any order: one is enough
		if m.st.HasStartingReplica(set) {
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
	verdictMove   verdict = iota // the child moves now
	verdictCancel                // the node that a Rebalance chose is no longer eligible; Apply records that
	verdictStay                  // the child cannot move, and runs until its node stops
	verdictWait                  // the child may be able to move later
	verdictUnfit                 // no target can start the command, or the node that a Rebalance chose is full
)

// decideMove decides whether a child can move now. Its supervisor must allow it and another node must
// be eligible, because a drain never stops a child that cannot start elsewhere.
func (m *Machine) decideMove(w *entryPlan, c *fsm.Child, all bool) verdict {
	switch may := m.st.Moves(c); {
	case c.Schedule != nil: // the run may finish; a restarting node cancels it in time (U3)
		return verdictWait
	case may.Stays != "", m.members[c.Node].restarting && !m.fitsElsewhere(c):
		return verdictStay
	case !may.Now, m.moves.bySupervisor[c.Key.Supervisor] > 0 && m.st.Supervisor(c.Key.Supervisor).Spec.Strategy.InOrder():
		return verdictWait
	}
	if !all {
		to := m.st.Node(c.Toward)
		switch {
		case to == nil || m.st.Ineligible(c, to) != "":
			return verdictCancel
		case m.st.NoRoom(c, to.Name, &m.placer.room) != "":
			return verdictUnfit
		case m.isCandidate(m.syncMember(to)):
			return m.checkTargets(c, []sup.Candidate{{Name: to.Name}})
		}
		return verdictWait
	}
	t := m.targetOf(c)
	from := w.choiceFor(t)
	switch {
	case from.problem != nil, t.sel.Kind == sup.SelectCustom && !m.hasSelector(t.sel.Custom):
		return verdictStay
	case len(from.eligible) == 0:
		return verdictWait
	}
	return m.checkTargets(c, from.eligible)
}

// queueMove queues the Move of a child and returns it.
func (m *Machine) queueMove(c *fsm.Child) *fsm.Move {
	m.trackMove(c)
	move := &fsm.Move{Key: c.Key, Inc: c.Inc}
	m.queues.own = append(m.queues.own, newItem(fsm.Command{Move: move}, 0))
	return move
}

// releaseTurn stops counting a move among the uncommitted moves of its replica set.
func (mv *moves) releaseTurn(o *move) {
	if mv.turns[o.set]--; mv.turns[o.set] == 0 {
		delete(mv.turns, o.set)
	}
}

// trackMove begins to track a move, which occupies a lane.
func (m *Machine) trackMove(c *fsm.Child) {
	mv, lane := &m.moves, laneOf(c)
	mv.open[c.Key] = &move{from: c.Node, inc: c.Inc, lane: lane, committedAt: never, set: setOf(c)}
	mv.turns[setOf(c)]++
	mv.bySupervisor[c.Key.Supervisor]++
	if d := mv.departures[c.Node]; d != nil {
		d.open[lane]++
	}
}

// markCommitted notes that the Move of a child is committed.
func (mv *moves) markCommitted(k sup.Key, at Instant) {
	if o := mv.open[k]; o != nil && o.committedAt == never {
		mv.releaseTurn(o)
		o.committedAt = at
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
	if delete(mv.open, k); o.committedAt == never {
		mv.releaseTurn(o)
	}
	if mv.bySupervisor[k.Supervisor]--; mv.bySupervisor[k.Supervisor] == 0 {
		delete(mv.bySupervisor, k.Supervisor)
	}
	m.releaseLane(o)
	m.placer.releaseClaim(k)
	mv.scanAt = m.now
}

// updateMove updates a move's progress after its slot has changed.
func (m *Machine) updateMove(k sup.Key) {
	o := m.moves.open[k]
	if o == nil {
		return
	}
	c := m.st.Child(k)
	if c == nil || o.hasArrived(c) || staysUnplaced(c) {
		m.endMove(k)
	} else if o.slow && c.Inc != o.inc {
		m.moves.scanAt = m.now // see awaitsExits
	}
}

// hasArrived reports whether a moved child is running as a new incarnation.
func (o *move) hasArrived(c *fsm.Child) bool { return c.Phase == fsm.Running && c.Inc != o.inc }

// staysUnplaced reports whether a child has no node and will not get one at once: it wants none, no
// node can take it, or it is in a backoff.
func staysUnplaced(c *fsm.Child) bool {
	return c.Phase == fsm.Unplaced && (!c.Wants || c.PendingReason != "" || c.NotBefore > 0)
}

// noteMoveStopped tracks a move that a previous leader ordered but did not commit.
func (m *Machine) noteMoveStopped(r *fsm.Report) {
	if c := m.st.Child(r.Key); r.Kind == fsm.ReportMoved && m.moves.open[r.Key] == nil && c != nil && c.Inc == r.Inc {
		m.trackMove(c)
	}
}

// noteMoveStarted ends a move when the new incarnation reports, so that the next move can share the
// report's entry.
func (m *Machine) noteMoveStarted(r *fsm.Report) {
	if o := m.moves.open[r.Key]; o != nil && r.Inc != o.inc && (r.Kind == fsm.ReportRunning || r.Kind == fsm.ReportInitFailed) {
		m.endMove(r.Key)
	}
}

// rescanBlockedMoves schedules a rescan of nodes with blocked moves after slots changed.
func (m *Machine) rescanBlockedMoves() {
	for _, d := range m.moves.departures { // any order: the departures are independent
		if d.blocked > 0 {
			d.scanAt = min(d.scanAt, max(m.now, d.throttledUntil))
			m.moves.scheduleScan(d.scanAt)
		}
	}
}

// rescanMoves re-evaluates every departure after the set of movable children has changed.
func (m *Machine) rescanMoves() {
	for _, d := range m.moves.departures { // any order: the departures are independent
		d.scanAt = m.now
	}
	m.moves.scanAt = m.now
}

// onlyUnmovableRemain reports whether the node has children that cannot move, and no others that
// are blocked or occupy a lane. Jobs do not count.
func (d *departure) onlyUnmovableRemain() bool {
	return d.unmovable != 0 && d.blocked <= d.blockedJobs && d.open == [lanes]int{}
}

// needsStopInPlaceOrder reports whether a node is leaving or restarting, and has a stream on which
// it has not yet been told to stop its children in place.
func (m *Machine) needsStopInPlaceOrder(v *member, d *departure) bool {
	untold := v.stream != nil && d.stopInPlaceStream != v.stream.id
	return untold && (m.st.Node(v.name).Leaving() || v.restarting)
}

// stopInPlace tells a leaving node to stop its unmovable children once all others have moved.
func (m *Machine) stopInPlace(v *member, d *departure) {
	if !d.onlyUnmovableRemain() || !m.needsStopInPlaceOrder(v, d) {
		return
	}
	for _, todo := range d.todo {
		if len(todo) > 0 {
			return
		}
	}
	if m.awaitsExits(v.name) || d.blockedJobs > 0 && m.awaitsJobs(v) {
		return
	}
	if m.sequencesShutdown() {
		m.beginStopInPlace(v)
		return
	}
	d.stopInPlaceStream = v.stream.id
	m.send(v.stream, lease.ToAgent{
		Farewell: &lease.Farewell{StopInPlace: "the remaining children are temporary, or no other node can take them"},
	})
}
