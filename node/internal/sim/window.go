package sim

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// causeUndecodable marks the exits that must not count, except in the first start of a service (S12a, S18).
const causeUndecodable = "undecodable arguments"

// windows independently tracks restart windows from counters, events and cluster time, regardless
// of leaders and snapshots (I5).
type windows struct {
	all    []*window // by first mention
	newest uint64    // id of the newest event seen
}

// window holds the counted restarts of one run of a supervisor.
type window struct {
	name    sup.Name
	created uint64
	in      sup.Intensity
	status  sup.Status
	total   uint64  // counted restarts, as the state says
	stamps  []int64 // cluster times of those that may be within the window
	up      bool    // it has started
	absent  bool    // the restored state did not list it
	over    mark    // when it exceeded its intensity; zero: it did not
}

func (v *windows) find(name sup.Name, created uint64) *window {
	for _, x := range v.all {
		if x.name == name && x.created == created {
			return x
		}
	}
	return nil
}

// newestOf is the newest window of a supervisor, or nil.
func (v *windows) newestOf(name sup.Name) *window {
	var newest *window
	for _, x := range v.all {
		if x.name == name {
			newest = x
		}
	}
	return newest
}

// lives returns how many times a supervisor has started.
func (v *windows) lives(name sup.Name) (n int) {
	for _, x := range v.all {
		if x.name == name {
			n++
		}
	}
	return n
}

// counted is how many restarts of a supervisor were for crashes (S16, S22).
func counted(h *fsm.Supervisor) uint64 { return h.TotalRestarts - h.NodeFailureRestarts }

// prune drops the timestamps outside the current window (S15).
func (x *window) prune(now int64) {
	for len(x.stamps) > 0 && now-x.stamps[0] > int64(x.in.Within) {
		x.stamps = x.stamps[1:]
	}
}

// watchWindows checks what an entry did to restarts (I5) and to the events (I8).
func (g *ledger) watchWindows(st *fsm.State, a fsm.Applied) {
	w, v := g.w, &g.windows
	var events []sup.Event
	if a.LastEvent > v.newest {
		events, _, _ = st.Events(v.newest, int(a.LastEvent-v.newest))
		if len(events) == 0 || events[0].ID != v.newest+1 || events[len(events)-1].ID != a.LastEvent {
			w.fail("I8", "expected events %d to %d at index %d, got %d events", v.newest+1, a.LastEvent, a.Index, len(events))
		}
		v.newest = a.LastEvent
	}
	for h := range st.Supervisors() {
		g.watchWindow(st, h, a, events)
	}
}

func (g *ledger) watchWindow(st *fsm.State, h *fsm.Supervisor, a fsm.Applied, events []sup.Event) {
	w := g.w
	at := mark{w.raft.epoch, a.Index}
	x, previous := g.windows.find(h.Name, h.Created), g.windows.newestOf(h.Name)
	if x == nil {
		x = &window{name: h.Name, created: h.Created, in: *h.Spec.Intensity}
		g.windows.all = append(g.windows.all, x)
	}
	if x.absent && h.Created < a.Index { // a failed start has brought back the stopped record that it had replaced
		x.total = counted(h)
	}
	x.absent = false
	was, least := x.status, x.in.MaxRestarts
	changed := *h.Spec.Intensity != x.in // the entry applied a manifest, before or after its other commands
	if changed {
		x.in = *h.Spec.Intensity
		least = min(least, x.in.MaxRestarts)
	}
	n := counted(h) - x.total
	x.total += n
	x.status, x.up = h.Status, x.up || h.Status == sup.StatusRunning
	exceeded, ends := false, 0
	for _, e := range events {
		if e.Supervisor != h.Name {
			continue
		}
		switch e.Type {
		case sup.EventRestartIntensityExceeded:
			exceeded = true
		case sup.EventChildStopped:
			if e.Reason != string(sup.ExitNodeDown) && (e.Cause != causeUndecodable || h.Spec.Compose) {
				ends++
			}
		}
	}
	if exceeded && h.Created == a.Index && previous != nil && previous != x { // its parent has started it again in the same entry
		previous.prune(st.Clock())
		if len(previous.stamps)+ends-1 < previous.in.MaxRestarts {
			w.fail("I5", "%s exceeds its intensity at index %d after %d restarts within %s, %d are allowed", h.Name, a.Index, len(previous.stamps), previous.in.Within, previous.in.MaxRestarts)
		}
		w.stats.Exceeded++
		return
	}
	if n > 0 || exceeded {
		x.prune(st.Clock())
	}
	if int(n) > ends {
		w.fail("I5", "%s counts %d restarts at index %d, which reports %d exits", h.Name, n, a.Index, ends)
	}
	for range n {
		x.stamps = append(x.stamps, st.Clock())
	}
	w.stats.Counted += int(n)
	if h.Spec.Strategy.InOrder() {
		w.stats.Groups += int(n)
	}
	if changed { // the newest count
		x.stamps = x.stamps[max(0, len(x.stamps)-x.in.MaxRestarts):]
	}
	if len(x.stamps) > x.in.MaxRestarts {
		w.fail("I5", "%s restarts %d times within %s at index %d, but %d are allowed", h.Name, len(x.stamps), x.in.Within, a.Index, x.in.MaxRestarts)
	}
	switch {
	case !exceeded:
		g.uncounted(st, h, was, n, events)
		return
	case len(x.stamps) < least:
		w.fail("I5", "%s exceeds its intensity at index %d after %d restarts within %s, %d are allowed", h.Name, a.Index, len(x.stamps), x.in.Within, least)
	case h.Status != sup.StatusStopping && h.Status != sup.StatusStopped:
		w.fail("I5", "%s exceeded its intensity at index %d and is %s", h.Name, a.Index, h.Status)
	}
	w.stats.Exceeded++
	x.over = at
}

// uncounted checks that an unrequested exit of a permanent one_for_one child is counted.
func (g *ledger) uncounted(st *fsm.State, h *fsm.Supervisor, was sup.Status, n uint64, events []sup.Event) {
	f := g.supervisorOf(h.Name)
	if n > 0 || f == nil || f.changing || h.Spec.Strategy.InOrder() || was != sup.StatusRunning || h.Status != sup.StatusRunning {
		return
	}
	for _, e := range events {
		if e.Type != sup.EventChildStopped || e.Supervisor != h.Name || e.Reason != string(sup.ExitError) || e.Cause == causeUndecodable {
			continue
		}
		key := sup.Key{Supervisor: e.Supervisor, Child: e.Child}
		k, c, own := g.childOf(key), st.Child(key), g.fact(key)
		if k == nil || c == nil || c.Spec.Restart != sup.Permanent || c.Probation || k.hands > 0 || own.moved[sup.IncarnationOf(e.Incarnation)] || g.w.operated() {
			continue
		}
		if l := own.last; l != nil && l.inc.Token() == e.Incarnation && l.inc.Index > k.handed && l.inc.Index > f.changed && !l.stopping {
			g.w.fail("I5", "the crash of %s %s on %s is not counted", key, l.inc, l.h.name)
		}
	}
}

// operated reports whether operators may move children.
func (w *World) operated() bool { return w.plan.Every[faultLeave] > 0 }

// startsAllowed checks that no child starts after its supervisor exceeded its restart intensity
// (I5).
func (g *ledger) startsAllowed(l *life) {
	x := g.windows.newestOf(l.key.Supervisor)
	if x != nil && x.over != (mark{}) && x.over.epoch == g.w.raft.epoch && l.inc.Index > x.over.index {
		g.w.fail("I5", "%s %s starts on %s, its supervisor exceeded its intensity at index %d", l.key, l.inc, l.h.name, x.over.index)
	}
}

// restored rolls the windows back to backup b, whose state is st.
func (v *windows) restored(b backup, st *fsm.State) {
	_, _, v.newest = st.Events(0, 0)
	var lost, back []*window
	for _, x := range v.all {
		x.stamps = nil
		if x.over.undone(b) {
			x.over = mark{}
		}
		h := st.Supervisor(x.name)
		if h == nil || h.Created != x.created {
			x.total, x.absent = 0, true
			lost = append(lost, x)
			continue
		}
		x.total, x.status, x.in = counted(h), h.Status, *h.Spec.Intensity
		x.stamps = slices.Clone(h.Stamps) // an earlier restore may have dropped windows that this backup has
		back = append(back, x)
	}
	v.all = append(lost, back...) // a restored supervisor becomes the newest with its name
}
