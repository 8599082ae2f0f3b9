package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// Settled checks I4: within the recovery bound, exactly the expected children run, the API agrees,
// every node is ready and nothing else starts. If a quorum remained, failover must also have
// finished in time.
func Settled(h *history.History) *Verdict {
	v := &Verdict{Invariant: "I4", About: "the cluster converges in time and stays stable"}
	lives := byChild(h.Lives)
	for _, r := range h.Rounds {
		if r.Trouble != "" {
			continue // Faults reports it
		}
		name := fmt.Sprintf("%s, seed %d", r.Fault, r.Seed)
		v.setSubject(r.Inject, history.Key{})
		if bound := h.Timing.Takeover() + r.Worked; r.Takeover && (r.Taken == 0 || r.Taken.Sub(r.Inject) > bound) {
			late(v, h, r, "%s: the expected children did not run without %v in %v", name, r.Victims, bound)
		}
		checkFailoverTime(v, h, r, name)
		v.setSubject(r.Heal, history.Key{})
		if r.Converged == 0 {
			v.violated("%s: the expected children never ran after the repair", name)
			continue
		}
		if bound := h.Timing.Recovery() + r.Held; r.Converged.Sub(r.Heal) > bound {
			late(v, h, r, "%s: the expected children did not run in %v after the repair, but after %v", name, bound, r.Converged.Sub(r.Heal))
		}
		for _, n := range r.Down {
			unstable(v, h, r, "%s: %s is not ready", name, n)
		}
		for _, key := range r.Wanted {
			v.Checked++
			v.setSubject(r.Quiet.From, key)
			if why := ended(lives[key], r.Quiet); why != "" {
				unstable(v, h, r, "%s: %s does not run: %s", name, key, why)
			}
		}
		for _, key := range sortedKeys(lives) {
			running := 0
			v.setSubject(r.Quiet.From, key)
			for _, l := range lives[key] {
				if l.Start > r.Quiet.From && l.Start <= r.Quiet.To {
					unstable(v, h, r, "%s: %s started in the stability check", name, l)
				}
				if l.Role == history.Main && l.Last() >= r.Quiet.From && l.Start <= r.Quiet.To {
					running++
				}
			}
			if wanted := slices.Contains(r.Wanted, key); running > 0 && !wanted {
				v.violated("%s: %s is running unexpectedly", name, key)
			} else if running > 1 {
				v.violated("%s: %s runs %d times", name, key, running)
			}
		}
		v.setSubject(r.Quiet.To, history.Key{})
		checkChildList(v, h, name, r, lives)
		undisturbed(v, h, r, name)
	}
	return v
}

// undisturbed checks that a harmless fault stopped no child.
func undisturbed(v *Verdict, h *history.History, r history.Round, name string) {
	if !r.Calm {
		return
	}
	for _, l := range h.Lives {
		if l.Role != history.Main || l.Start > r.Inject || l.Last() < r.Inject || operated(h, l.Key, r) {
			continue
		}
		v.Checked++
		if v.setSubject(l.Last(), l.Key); l.Last() < r.Quiet.To.Add(-maxTickGap) {
			unstable(v, h, r, "%s: %s exited %v after a fault that should be harmless", name, l, l.Last().Sub(r.Inject))
		}
	}
}

// checkFailoverTime checks that a killed node's children fail over before its lease expires with
// fast_failover, and only afterwards without it.
func checkFailoverTime(v *Verdict, h *history.History, r history.Round, name string) {
	killed := slices.ContainsFunc(h.Actions, func(a history.Action) bool {
		return a.What == history.Killed && slices.Contains(r.Victims, a.Node) && a.At >= r.Inject && (r.Heal == 0 || a.At <= r.Heal)
	})
	if !killed || r.Taken == 0 {
		return
	}
	soonest := h.Timing.TTL - 2*h.Timing.H // of a lease whose last renewal was under way
	switch took := r.Taken.Sub(r.Inject); {
	case r.FastFailover != "off" && took > h.Timing.TTL:
		late(v, h, r, "%s: failover took %v despite fast_failover", name, took)
	case r.FastFailover == "off" && took < soonest:
		late(v, h, r, "%s: failover happened after %v, before a lease could expire", name, took)
	}
}

// late records a missed time bound.
func late(v *Verdict, h *history.History, r history.Round, format string, args ...any) {
	if busy(h, r) {
		v.excused(Delay, format+", on a busy machine %s", append(args, load(r))...)
	} else {
		v.violated(format, args...)
	}
}

// overloadPressure is the CPU pressure at which leases expire without any fault.
const overloadPressure = 0.9

// unstable records an unexpected start or stop. It is undecided if the machine was overloaded
// enough to expire leases.
func unstable(v *Verdict, h *history.History, r history.Round, format string, args ...any) {
	if r.Stalled >= h.Timing.TTL/3 || r.Waited >= overloadPressure {
		v.excused(Disruption, format+", on an overloaded machine %s", append(args, load(r))...)
	} else {
		v.violated(format, args...)
	}
}

// busyPressure is the CPU pressure above which timing bounds are not enforced.
const busyPressure = 0.5

// busy reports whether the harness stalled for half a Raft timeout, or CPU pressure exceeded half.
// Timing bounds do not hold then: elections repeat, each leader waits W again, and nodes that
// cannot fence in time exit.
func busy(h *history.History, r history.Round) bool {
	return disturbsRaft(h, r.Stalled) || r.Waited >= busyPressure
}

func disturbsRaft(h *history.History, stall time.Duration) bool {
	return stall >= h.Timing.RaftTimeout()/2
}

func load(r history.Round) string {
	return fmt.Sprintf("(longest stall %v, CPU pressure %.0f %%)", r.Stalled.Round(time.Millisecond), 100*r.Waited)
}

// checkChildList compares the cluster's own list with the records of the children.
func checkChildList(v *Verdict, h *history.History, name string, r history.Round, lives map[history.Key][]history.Life) {
	seen := make(map[history.Key]bool)
	for _, c := range r.Dump {
		if c.Status != "running" {
			continue
		}
		if seen[c.Key] {
			v.violated("%s: the cluster lists %s twice", name, c.Key)
		}
		seen[c.Key] = true
		i := slices.IndexFunc(lives[c.Key], func(l history.Life) bool { return l.Incarnation == c.Incarnation && l.Last() >= r.Quiet.From })
		if i < 0 {
			v.violated("%s: the cluster says that %s runs on %s as incarnation %d, but its journal disagrees", name, c.Key, c.Node, c.Incarnation)
		} else if n := lives[c.Key][i].Node; n != c.Node {
			v.violated("%s: the cluster says that %s runs on %s, but it runs on %s", name, c.Key, c.Node, n)
		}
	}
	for _, key := range r.Wanted {
		if !seen[key] {
			unstable(v, h, r, "%s: the cluster does not list %s as running", name, key)
		}
	}
}
