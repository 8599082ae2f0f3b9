package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// Overload relates the failures of a run to the stalls of the harness itself. It only gives advice, and never
// changes a verdict. CPU pressure is no evidence here, because a faulty node that spins causes it too.
type Overload struct {
	stall       time.Duration // the longest that may explain a failure; 0 if there is none
	ttl         time.Duration // the lease of the cluster with that stall
	unexplained []string      // the failed invariants that no stall explains, sorted
}

// timed lists the invariants that a slow machine can violate, because their checks expect progress.
// It explains no violation of the others, such as a duplicate child or a stale read.
var timed = []string{"I1", "I3b", "I4", "I8", "I8t", "keep", "F"}

// FindOverload examines the failures of one cluster. err is its failure to start or to stop, if any.
func FindOverload(h *history.History, report Report, err error) Overload {
	if len(h.Trouble) > 0 { // no stall explains a panic, which may have caused the other failures
		return Overload{unexplained: []string{"F"}}
	}
	var o Overload
	blame := func(stall time.Duration, invariant ...string) {
		if disturbsRaft(h, stall) {
			o = o.Add(Overload{stall: stall, ttl: h.Timing.TTL})
		} else {
			o = o.Add(Overload{unexplained: invariant})
		}
	}
	if err != nil {
		blame(h.Stalled)
	}
	for _, v := range report {
		switch {
		case v.OK():
		case v.Violated == 0: // the run ended before there was anything to check
			blame(h.Stalled)
		case slices.Contains(timed, v.Invariant):
			for _, found := range v.Examples {
				blame(stallAround(h, found.At), v.Invariant)
			}
		default:
			o = o.Add(Overload{unexplained: []string{v.Invariant}})
		}
	}
	return o
}

// stallAround returns the longest stall in the round of an instant or, outside the rounds, in the whole history.
func stallAround(h *history.History, at history.Instant) time.Duration {
	r, ok := roundOf(h, at)
	if !ok || r.Quiet.To != 0 && at > r.Quiet.To {
		return h.Stalled
	}
	return r.Stalled
}

// Add combines the results of two clusters.
func (o Overload) Add(other Overload) Overload {
	if other.stall > o.stall {
		o.stall, o.ttl = other.stall, other.ttl
	}
	both := slices.Concat(o.unexplained, other.unexplained)
	slices.Sort(both)
	o.unexplained = slices.Compact(both)
	return o
}

// Advice describes the stall and its remedy. It is empty unless a stall may explain a failure.
func (o Overload) Advice() string {
	if o.stall == 0 {
		return ""
	}
	text := fmt.Sprintf("The harness itself stalled for %v, waiting for the CPU or the disk. "+
		"This machine may be too busy for a lease of %v.\n", o.stall.Round(time.Millisecond), o.ttl)
	text += "Run again on an idle machine"
	if longer := o.longerTTL(); longer > o.ttl {
		text += fmt.Sprintf(", or with a longer lease: --ttl %.0fs", longer.Seconds())
	}
	if len(o.unexplained) > 0 {
		text += fmt.Sprintf("\nThe stall does not explain the violations of %s.", strings.Join(o.unexplained, ", "))
	}
	return text
}

// longerTTL triples the lease, or raises it further until the Raft timeout, which is a tenth of it, covers the stall.
func (o Overload) longerTTL() time.Duration {
	return min(max(3*o.ttl, 10*o.stall), history.MaxTTL).Round(time.Second)
}
