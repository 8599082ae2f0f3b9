package check

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// Faults validates the test itself: every fault had an effect, no round was aborted, each lost node
// was reported once, no connection bypassed the proxies and no node exited unexpectedly.
func Faults(h *history.History) *Verdict {
	v := &Verdict{Invariant: "F", About: "faults take effect and no node exits unexpectedly"}
	for _, r := range h.Rounds {
		v.Checked++
		v.setSubject(r.Inject, history.Key{})
		name := fmt.Sprintf("%s, seed %d", r.Fault, r.Seed)
		if r.Trouble != "" {
			v.violated("%s: aborted: %s", name, r.Trouble)
			continue
		}
		if len(r.Affected) == 0 && !r.Calm && len(h.Invariants) == 0 {
			v.violated("%s: no child ran on %v, so the fault hit nothing", name, r.Victims)
		}
		if len(h.Streams) == 0 {
			continue
		}
		for _, n := range r.Failed {
			reported := 0
			for _, e := range h.Streams[0].Events {
				if e.ID > r.FirstEvent && e.ID <= r.LastEvent && e.Type == history.NodeFailureDetected && e.Node == n {
					reported++
				}
			}
			switch {
			case reported == 0:
				v.violated("%s: the loss of %s was not reported", name, n)
			case reported > 1:
				v.ambiguous("%s: the loss of %s was reported %d times", name, n, reported)
			}
		}
	}
	v.setSubject(0, history.Key{})
	for _, a := range h.Around {
		v.violated("a connection bypassed the proxies: %s", a)
	}
	for _, t := range h.Trouble {
		v.violated("in a node's log: %s", t)
	}
	for _, a := range h.Actions {
		v.Checked++
		if v.setSubject(a.At, history.Key{}); a.What == history.Exited {
			if paused(h, a) {
				v.ambiguous("%s exited unexpectedly after a pause (%s); a service manager would restart it", a.Node, a.Detail)
			} else if r, ok := roundOf(h, a.At); ok && busy(h, r) {
				v.excused(Disruption, "%s exited unexpectedly (%s) on a busy machine %s", a.Node, a.Detail, load(r))
			} else {
				v.violated("%s exited unexpectedly: %s", a.Node, a.Detail)
			}
		}
	}
	return v
}

// roundOf returns the last round that began before an instant.
func roundOf(h *history.History, at history.Instant) (of history.Round, ok bool) {
	for _, r := range h.Rounds {
		if r.Inject <= at && (!ok || r.Inject > of.Inject) {
			of, ok = r, true
		}
	}
	return of, ok
}

// paused reports whether a process was paused before it exited. A node exits if it finds that it
// could not fence in time (A3).
func paused(h *history.History, exit history.Action) bool {
	started := history.Instant(0)
	for _, a := range h.Actions {
		if a.Node == exit.Node && a.What == history.Started && a.At < exit.At {
			started = a.At
		}
	}
	return slices.ContainsFunc(h.Actions, func(a history.Action) bool {
		return a.Node == exit.Node && a.What == history.Paused && a.At > started && a.At < exit.At
	})
}

// Calm counts needless kills: children that exited during a round although the fault hit another
// node or only the network. It never fails, because an overloaded machine causes such kills too.
func Calm(h *history.History) *Verdict {
	v := &Verdict{Invariant: "L5", About: "children on healthy nodes keep running (counted only)", Optional: true}
	lives := byChild(h.Lives)
	for _, r := range h.Rounds {
		if r.Trouble != "" || len(r.Victims) > 1 {
			continue
		}
		for _, key := range sortedKeys(lives) {
			if slices.Contains(r.Affected, key) || operated(h, key, r) {
				continue
			}
			for _, l := range lives[key] {
				if l.Role != history.Main || l.Start > r.Inject || l.Last() < r.Inject || slices.Contains(r.Victims, l.Node) {
					continue
				}
				v.Checked++
				if l.Last() < r.Quiet.To.Add(-maxTickGap) {
					v.Kills = append(v.Kills, fmt.Sprintf("%s: %s exited %v after the fault", r.Fault, l, brief(l.Last().Sub(r.Inject))))
				}
			}
		}
	}
	return v
}

func operated(h *history.History, key history.Key, r history.Round) bool {
	return slices.ContainsFunc(h.Ops, func(op history.Op) bool {
		return op.Key == key && op.Kind != history.OpStart && op.Invoked <= r.Quiet.To && op.Returned >= r.Inject
	})
}
