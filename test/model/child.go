package model

import (
	"cmp"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// State is a child's lifecycle state.
type State string

// A Down child has exited or awaits its turn. A Wanted child awaits placement.
const (
	Down     State = "down"
	Wanted   State = "wanted"
	Placed   State = "placed"
	Running  State = "running"
	Stopping State = "stopping"
)

// then is the action that follows a stop.
type then string

const (
	terminate then = "terminate" // it is removed (S32)
	restart   then = "restart"   // a manual restart (S33)
	move      then = "move"      // its node leaves (P3)
	group     then = "group"     // it waits for its turn in a group restart (S8, S9)
	shutdown  then = "shutdown"  // its supervisor stops (S13)
	keep      then = "keep"      // a manual stop (S47)
)

// Child is a child's record.
type Child struct {
	sup  *Sup
	own  *Sup // of a child that is a supervisor, while its tree is up
	Spec sup.ChildSpec
	rank int // increases along the start order

	State       State
	Node        sup.NodeName // of Placed, Running, Stopping
	Inc         uint64       // the entry that placed it
	seat        int          // how many were placed before it
	lost        bool         // its node's session is over, and its slot is not freed yet
	Unplaceable bool         // Wanted, and the leader found no eligible node (S19)
	Avoid       sup.NodeName // the nodes that this placement excludes, concatenated (S18, S25)

	Started  bool         // an init of it has returned once
	LastNode sup.NodeName // where
	Restarts uint64       // S22
	Lost     int          // placements of its first start that were lost with their nodes (S12)
	Exit     sup.ExitReason

	crashes   int   // since its backoff was reset (S20)
	notBefore int64 // cluster time before which it is not placed
	since     int64 // cluster time at which its init returned

	ends    int    // consecutive node crashes that it caused (S46); 0 = not a suspect
	culprit uint64 // the incarnation that caused the last one
	chance  bool   // notBefore is an upper bound

	then      then
	turn      *turn
	toward    sup.NodeName // the target of a rebalance
	owed      bool         // Stopping and exited, but the stop is not acknowledged yet
	farewell  string       // the reason that its supervisor is to be stopped with
	halt, due bool
	byHand    bool     // stopped manually; it stays down until it is restarted (S47)
	runs      []string // requests that wait for it to run
	waiters   []string // requests that wait for it to be gone
}

// Key names the child.
func (ch *Child) Key() sup.Key { return sup.Key{Supervisor: ch.sup.Name, Child: ch.Spec.ID} }

func (ch *Child) pin() sup.NodeName {
	if s := ch.Spec.Selector; s != nil && s.Kind == sup.SelectNode && s.Fallback == "" {
		return s.Node
	}
	return ""
}

func (ch *Child) temporary() bool { return ch.Spec.Restart == sup.Temporary }
func (ch *Child) held() bool {
	return ch.State == Placed || ch.State == Running || ch.State == Stopping
}

// restartedAfter (S1, S2, S3): permanent always, transient unless the end was clean, temporary never.
func (ch *Child) restartedAfter(reason sup.ExitReason) bool {
	switch ch.Spec.Restart {
	case sup.Transient:
		return reason != sup.ExitNormal && reason != sup.ExitShutdown
	case sup.Temporary:
		return false
	}
	return true
}

// Status returns the user-visible status.
func (ch *Child) Status() sup.Status {
	switch ch.State {
	case Running:
		return sup.StatusRunning
	case Stopping:
		return sup.StatusStopping
	case Wanted:
		if ch.waits() {
			return sup.StatusBackoff
		}
		if ch.Unplaceable {
			return sup.StatusPending
		}
	case Down:
		if !ch.due {
			if ch.byHand {
				return sup.StatusStopped
			}
			return sup.StatusExited
		}
	}
	if ch.Started {
		return sup.StatusRestarting
	}
	return sup.StatusStarting
}

// answer ends the requests that wait for the child to run.
func (ch *Child) answer(code sup.Code) {
	for _, key := range ch.runs {
		ch.sup.c.end(key, code)
	}
	ch.runs = nil
}

// queueRestart marks a stopped child as due. Every run after the first is a restart (S22).
func (ch *Child) queueRestart(avoid sup.NodeName) {
	ch.due, ch.Avoid, ch.notBefore, ch.byHand, ch.chance = true, avoid, 0, false, false
	if ch.Started {
		ch.Restarts++
	}
}

// backOff delays a restart after a crash. The delay grows with each crash, up to a limit (S20).
func (ch *Child) backOff(b *sup.Backoff) {
	if b == nil {
		return
	}
	wait := float64(b.Initial)
	for range ch.crashes {
		wait *= b.Factor
	}
	ch.crashes++
	ch.chance = b.Jitter > 0
	ch.notBefore = ch.sup.c.Clock + int64(min(wait, float64(b.Max)))
}

// tried returns the nodes to avoid after a failed init: those tried since the child last ran, until
// all have been (S18).
func (ch *Child) tried() sup.NodeName {
	if strings.Contains(string(ch.Avoid), string(ch.Node)) {
		return ch.Node
	}
	return ch.Avoid + ch.Node
}

// hasAnother (S18): a child that starts has an eligible node which was not tried.
func (ch *Child) hasAnother() bool {
	s, tried := ch.sup, string(ch.tried())
	if ch.State != Placed || s.Op == stopping || ch.halt && ch.Started || strings.Contains(string(ch.Avoid), string(ch.Node)) {
		return false
	}
	return slices.ContainsFunc(s.c.Nodes, func(n *Node) bool { return !strings.Contains(tried, string(n.Name)) && s.c.Eligible(ch, n) })
}

func (ch *Child) waits() bool { return ch.notBefore > ch.sup.c.Clock }

// want requests a node for a due child, or starts its tree if it is a supervisor.
func (ch *Child) want() {
	if ch.isSup() {
		ch.startSub()
		return
	}
	ch.State, ch.due, ch.Unplaceable = Wanted, false, false
}

// stop requests that the child's run stop.
func (ch *Child) stop(t then) {
	ch.State, ch.then = Stopping, t
	if ch.isSup() {
		ch.stopSub()
	}
}

// ran (S44): the first run is child_started, each later one child_restarted, and child_migrated when the node differs.
func (ch *Child) ran() {
	c, k := ch.sup.c, ch.Key()
	e := sup.Event{Type: sup.EventChildStarted, Supervisor: k.Supervisor, Child: k.Child, Node: ch.Node, Incarnation: ch.token()}
	if ch.Started {
		e.Type, e.Attempt = sup.EventChildRestarted, ch.Restarts
	}
	c.emit(e)
	if ch.Started && ch.LastNode != ch.Node && ch.LastNode != "" { // a child that never ran has no previous node
		c.emit(sup.Event{
			Type: sup.EventChildMigrated, Supervisor: k.Supervisor, Child: k.Child,
			FromNode: ch.LastNode, ToNode: ch.Node, Incarnation: ch.token(),
		})
	}
	ch.State, ch.Started, ch.LastNode, ch.since = Running, true, ch.Node, c.Clock
	ch.Avoid = ""
	ch.answer("")
}

// ended emits child_stopped for an incarnation (S44). The caller decides on the next action.
func (ch *Child) ended(reason sup.ExitReason) {
	k := ch.Key()
	ch.trusted()
	ch.sup.c.emit(sup.Event{
		Type: sup.EventChildStopped, Supervisor: k.Supervisor, Child: k.Child, Node: ch.Node, Incarnation: ch.token(), Reason: string(reason),
	})
	if b := cmp.Or(ch.Spec.Backoff, &sup.DefaultBackoff); ch.since != 0 && ch.sup.c.Clock-ch.since >= int64(b.ResetAfter) {
		ch.crashes = 0 // a long run resets the backoff (S20)
	}
	ch.State, ch.Node, ch.Inc, ch.then, ch.Exit, ch.since, ch.toward, ch.lost = Down, "", 0, "", reason, 0, "", false
}

// token is zero for a child that is a supervisor: it has no incarnation.
func (ch *Child) token() uint64 {
	if ch.Inc == 0 {
		return 0
	}
	return ch.sup.c.Gen<<40 + ch.Inc
}
