package findings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// An agent that has left is reported after rebootGrace, and until offMemory has passed.
	rebootGrace, offMemory = time.Minute, 24 * time.Hour
	// maxOverlap is how long before an agent leaves its replacement may join.
	maxOverlap = time.Hour
	// maxJoinEvents bounds the events that one call reads.
	maxJoinEvents  = 50_000
	maxNamedAgents = 5
)

// agentWatcher finds the agents that have left without a drain, and were not replaced. A node's record does not say
// whether it is new or has only rebooted, so the watcher follows the events. The zero value is ready to use.
type agentWatcher struct {
	mu        sync.Mutex // guards the rest
	lastEvent uint64
	// firstJoin is the zero time for a node that had joined before the events begin.
	firstJoin map[sup.NodeName]time.Time
}

func (w *agentWatcher) find(state *fsm.State) []service.Problem {
	var off []*fsm.Node
	for n := range state.Nodes() {
		absence := time.Since(time.Unix(0, n.Since))
		unplanned := n.Status == fsm.MemberLeft && !n.Voter && !n.Drained && !n.Shutdown
		if unplanned && absence < offMemory {
			off = append(off, n)
		}
	}
	if len(off) == 0 {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readJoins(state)
	var names []string
	for _, n := range w.unreplaced(off) {
		if time.Since(time.Unix(0, n.Since)) >= rebootGrace {
			names = append(names, string(n.Name))
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	list := strings.Join(names[:min(len(names), maxNamedAgents)], ", ")
	if more := len(names) - maxNamedAgents; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	if len(names) == 1 {
		return []service.Problem{{Detail: fmt.Sprintf("agent %s has stopped and has not returned", list)}}
	}
	return []service.Problem{{Detail: fmt.Sprintf("agents %s have stopped and have not returned", list)}}
}

// readJoins brings firstJoin up to date.
func (w *agentWatcher) readJoins(state *fsm.State) {
	_, _, newest := state.Events(0, 0)
	events, _ := state.EventsFrom(max(w.lastEvent, newest-min(newest, maxJoinEvents)))
	w.lastEvent = newest
	if w.firstJoin == nil {
		w.firstJoin = map[sup.NodeName]time.Time{}
	}
	for e := range events {
		switch _, known := w.firstJoin[e.Node]; {
		case known:
		case e.Type == sup.EventNodeJoined:
			w.firstJoin[e.Node] = e.Time
		default:
			w.firstJoin[e.Node] = time.Time{}
		}
	}
	maps.DeleteFunc(w.firstJoin, func(name sup.NodeName, _ time.Time) bool { return state.Node(name) == nil })
}

// unreplaced returns the agents that remain after each new node has replaced at most one.
func (w *agentWatcher) unreplaced(off []*fsm.Node) (remaining []*fsm.Node) {
	joins := slices.SortedFunc(maps.Values(w.firstJoin), time.Time.Compare)
	slices.SortFunc(off, func(a, b *fsm.Node) int { return cmp.Compare(a.Since, b.Since) })
	for _, n := range off {
		left := time.Unix(0, n.Since)
		isReplacement := func(joined time.Time) bool {
			// A node that joined at about the same time as n is its peer.
			overlaps := left.Sub(joined) < maxOverlap && joined.Sub(w.firstJoin[n.Name]) > maxOverlap
			return joined.After(left) || overlaps
		}
		if i := slices.IndexFunc(joins, isReplacement); i >= 0 {
			joins = slices.Delete(joins, i, i+1)
		} else {
			remaining = append(remaining, n)
		}
	}
	return remaining
}
