package check

import (
	"math"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// clockTolerance is the tolerance for comparing wall and monotonic clocks.
const clockTolerance = 2 * time.Millisecond

// Truth checks events against the journals: starts and stops alternate and match real processes, no
// record follows a stop event, migrations name the right nodes, a node failure lists all of its
// children, and every lasting process has an event.
func Truth(h *history.History) *Verdict {
	v := &Verdict{Invariant: "I8t", About: "events match the children's journals"}
	if len(h.Streams) == 0 {
		v.violated("no consumer")
		return v
	}
	t := eventChecker{Verdict: v, h: h, lives: byChild(h.Lives), excuse: exemptionsOf(h), children: make(map[history.Key]*reportedRun)}
	for _, e := range h.Streams[0].Events {
		at, _ := t.mono(e.Time)
		t.setSubject(at, e.Key())
		t.event(e)
	}
	t.checkUnreported()
	return v
}

type eventChecker struct {
	*Verdict
	h        *history.History
	lives    map[history.Key][]history.Life
	excuse   exemptions
	children map[history.Key]*reportedRun
}

// reportedRun is a child's state according to the events.
type reportedRun struct {
	running     bool
	node        string // where it runs or ran last
	incarnation uint64
	from        string // where it was before that, while a child_migrated is due
	lost        string // the node reported lost, until the child_stopped event
	ran         map[uint64]bool
	unseen      history.Event // the current run's start event if it has no journal; otherwise ID 0
}

func (t *eventChecker) child(k history.Key) *reportedRun {
	if t.children[k] == nil {
		t.children[k] = &reportedRun{ran: make(map[uint64]bool)}
	}
	return t.children[k]
}

func (t *eventChecker) event(e history.Event) {
	switch e.Type {
	case history.ChildStarted, history.ChildRestarted, history.ChildMigrated, history.ChildStopped:
	case history.NodeFailureDetected:
		t.nodeFailed(e)
		return
	default:
		return
	}
	t.Checked++
	c := t.child(e.Key())
	if c.from != "" && e.Type != history.ChildMigrated {
		t.violated("event %d: %s of %s, which had gone from %s to %s without child_migrated", e.ID, e.Type, e.Key(), c.from, c.node)
		c.from = ""
	}
	if c.lost != "" && (e.Type != history.ChildStopped || e.Reason != "node_down" || e.Node != c.lost) {
		t.violated("event %d: %s of %s comes before its child_stopped for the loss of %s", e.ID, e.Type, e.Key(), c.lost)
	}
	c.lost = ""
	switch e.Type {
	case history.ChildStarted, history.ChildRestarted:
		t.runs(e, c)
	case history.ChildMigrated:
		if c.from == "" || e.FromNode != c.from || e.ToNode != c.node || e.Incarnation != c.incarnation {
			t.violated("event %d: %s migrated from %s to %s as %d; it went from %q to %s as %d", e.ID, e.Key(), e.FromNode, e.ToNode,
				e.Incarnation, c.from, c.node, c.incarnation)
		}
		c.from = ""
	case history.ChildStopped:
		t.stopped(e, c)
	}
}

// runs checks a start event against the child's journal.
func (t *eventChecker) runs(e history.Event, c *reportedRun) {
	if c.running {
		t.violated("event %d: %s runs on %s, incarnation %d on %s has no stop event", e.ID, e.Key(), e.Node, c.incarnation, c.node)
	}
	if e.Incarnation <= c.incarnation {
		t.violated("event %d: %s runs as incarnation %d after %d", e.ID, e.Key(), e.Incarnation, c.incarnation)
	}
	if e.Type == history.ChildRestarted && c.node != e.Node && c.node != "" {
		c.from = c.node
	}
	c.running, c.node, c.incarnation = true, e.Node, e.Incarnation
	c.ran[e.Incarnation] = true
	c.unseen = history.Event{}
	i := slices.IndexFunc(t.lives[e.Key()], func(l history.Life) bool { return l.Incarnation == e.Incarnation })
	switch {
	case i < 0 && t.nearFault(e):
		t.ambiguous("event %d: %s ran as incarnation %d on %s, but has no record of it; a fault hit its node at that time", e.ID, e.Key(), e.Incarnation, e.Node)
	case i < 0:
		c.unseen = e // unless it is stopped at once
	case t.lives[e.Key()][i].Node != e.Node:
		t.violated("event %d: %s ran on %s, its records are from %s", e.ID, e.Key(), e.Node, t.lives[e.Key()][i].Node)
	}
}

// unseen checks a start event that has no journal. This is valid only if the command was stopped
// before it could write its first record. undisturbed is how long it ran until then.
func (t *eventChecker) unseen(c *reportedRun, undisturbed time.Duration) {
	e := c.unseen
	c.unseen = history.Event{}
	switch {
	case undisturbed <= maxTickGap:
		t.ambiguous("event %d: %s ran as incarnation %d on %s, and was stopped before it wrote to its journal", e.ID, e.Key(), e.Incarnation, e.Node)
	case undisturbed <= history.Boot:
		late(t.Verdict, t.h, t.roundAround(e.Time), "event %d: %s ran as incarnation %d on %s for %v, but has no record of it",
			e.ID, e.Key(), e.Incarnation, e.Node, brief(undisturbed))
	default:
		t.violated("event %d: %s ran as incarnation %d on %s, but has no record of it", e.ID, e.Key(), e.Incarnation, e.Node)
	}
}

// unlimited is the undisturbed time of a command that nobody stopped.
const unlimited = time.Duration(math.MaxInt64)

// untilStop returns how long after its start a command was told to stop. A leader change can delay
// the stop event, so the clients' requests count too.
func (t *eventChecker) untilStop(started, stopped history.Event) time.Duration {
	if stopped.Reason == "error" || stopped.Reason == "normal" {
		return unlimited
	}
	undisturbed := stopped.Time.Sub(started.Time)
	at, ok := t.mono(started.Time)
	consider := func(o history.Op) {
		stops := o.Key == stopped.Key() && o.Kind != history.OpStart && o.Kind != history.OpRead
		if ok && stops && (o.Returned == 0 || o.Returned >= at) {
			undisturbed = min(undisturbed, o.Invoked.Sub(at))
		}
	}
	for _, o := range t.h.Ops {
		consider(o)
	}
	for _, c := range t.h.Calls {
		consider(c.Op)
	}
	return undisturbed
}

// untilShutdown returns how long after a command's start the harness began to stop the cluster. The
// consumers receive no events of that shutdown.
func (t *eventChecker) untilShutdown(started history.Event) time.Duration {
	at, ok := t.mono(started.Time)
	if !ok || t.h.Heard == 0 {
		return unlimited
	}
	return t.h.Heard.Sub(at)
}

// roundAround returns the first round that had not ended at a time, or else the last one. A round measures
// the load before its fault too. An unknown time gets an idle round.
func (t *eventChecker) roundAround(wall time.Time) (r history.Round) {
	at, ok := t.mono(wall)
	if !ok {
		return r
	}
	for _, r = range t.h.Rounds {
		if at <= max(r.Converged, r.Quiet.To) {
			break
		}
	}
	return r
}

// nearFault reports whether a fault hit the event's node within one startup time of the event.
func (t *eventChecker) nearFault(e history.Event) bool {
	at, ok := t.mono(e.Time)
	if !ok {
		return true
	}
	for _, v := range history.Hurt(t.h.Actions, e.Node) {
		if near, ok := v.And(history.Interval{From: at.Add(-history.Boot), To: at.Add(history.Boot)}); ok && near.From > 0 {
			return true
		}
	}
	return false
}

// stopped checks a stop event against the child's journal.
func (t *eventChecker) stopped(e history.Event, c *reportedRun) {
	if c.running && e.Node != "" && e.Node != c.node {
		t.violated("event %d: %s stopped on %s, but it ran on %s", e.ID, e.Key(), e.Node, c.node)
	}
	if !c.running {
		return // an incarnation that exited before its start was reported
	}
	c.running = false
	if c.unseen.ID != 0 {
		t.unseen(c, t.untilStop(c.unseen, e))
	}
	at, ok := t.mono(e.Time)
	if !ok {
		t.ambiguous("event %d: the wall clock changed during the run", e.ID)
		return
	}
	for _, l := range t.lives[e.Key()] {
		if l.Incarnation != c.incarnation {
			continue
		}
		late, excused := t.excuse.late(l, at.Add(clockTolerance))
		if excused > 0 {
			t.ambiguous("event %d: %s has %d records after its stop event, while its guardian or the process itself was paused", e.ID, l, excused)
		}
		if len(late) > 0 {
			t.violated("event %d: %s has %d records after its stop event, the last %v later", e.ID, l, len(late),
				brief(late[len(late)-1].Sub(at)))
		}
	}
}

// nodeFailed checks that a node failure event lists all children reported running there.
func (t *eventChecker) nodeFailed(e history.Event) {
	t.Checked++
	affected := make(map[history.Key]bool)
	for _, k := range e.Affected {
		affected[k] = true
		if c := t.child(k); c.running && c.node != e.Node {
			t.violated("event %d: the loss of %s affects %s, which runs on %s", e.ID, e.Node, k, c.node)
		}
		t.child(k).lost = e.Node
	}
	for _, k := range sortedKeys(t.children) {
		if c := t.children[k]; c.running && c.node == e.Node && !affected[k] {
			t.violated("event %d: the loss of %s does not name %s, which runs there", e.ID, e.Node, k)
		}
	}
}

// checkUnreported finds runs without events. A run is ambiguous if its node had no time to report it.
func (t *eventChecker) checkUnreported() {
	for _, k := range sortedKeys(t.lives) {
		for _, l := range t.lives[k] {
			if l.Role != history.Main || t.child(k).ran[l.Incarnation] {
				continue
			}
			t.setSubject(l.Start, k)
			if forgotten(t.h, l) || reportsLost(t.h, l) {
				t.ambiguous("%s ran, but its events were lost in the recovery", l)
				continue
			}
			lasted := l.Last().Sub(l.Start)
			late := t.h.Heard != 0 && l.Start >= t.h.Heard.Add(-t.h.Timing.Stopped())
			if lasted > t.h.Timing.Stopped() && !late && !holds(t.excuse.unfenced[l.Node], l.Last()) {
				r, _ := roundOf(t.h, l.Last())
				unstable(t.Verdict, t.h, r, "%s ran for %v, and no event reports it", l, lasted)
			} else {
				t.ambiguous("%s ran for only %v without an event; its node may have failed before reporting it", l, lasted)
			}
		}
	}
	for _, k := range sortedKeys(t.children) {
		t.setSubject(0, k)
		if c := t.children[k]; c.unseen.ID != 0 {
			t.unseen(c, t.untilShutdown(c.unseen))
		}
		if c := t.children[k]; c.from != "" {
			t.violated("%s went from %s to %s without child_migrated", k, c.from, c.node)
		} else if c.lost != "" {
			t.violated("%s was lost with %s, but has no stop event", k, c.lost)
		}
	}
}

// mono converts a wall time; ok is false when the wall clock did not run evenly.
func (t *eventChecker) mono(wall time.Time) (at history.Instant, ok bool) {
	c := t.h.Clocks
	if len(c) < 2 {
		return 0, false
	}
	first, last := c[0], c[len(c)-1]
	if drift := last.Wall.Sub(first.Wall) - last.Mono.Sub(first.Mono); drift.Abs() > clockTolerance {
		return 0, false
	}
	return first.Mono.Add(wall.Sub(first.Wall)), true
}
