package check

import "github.com/supnode/supnode/test/jepsen-lite/history"

// Fence checks I3b: the register accepts exactly the writes of the highest incarnation so far, and
// every pause round produces a stale write for it to reject.
func Fence(h *history.History) *Verdict {
	v := &Verdict{Invariant: "I3b", About: "fencing tokens reject stale writes"}
	highest := make(map[history.Key]uint64)
	for _, w := range h.Writes {
		v.Checked++
		v.setSubject(w.At, w.Key)
		switch {
		case w.Accepted && w.Incarnation < highest[w.Key]:
			v.violated("%s: incarnation %d was accepted after %d", w.Key, w.Incarnation, highest[w.Key])
		case !w.Accepted && w.Incarnation >= highest[w.Key]:
			v.violated("%s: incarnation %d was refused although it was the highest", w.Key, w.Incarnation)
		case w.Accepted:
			highest[w.Key] = w.Incarnation
		}
	}
	for _, r := range h.Rounds {
		if !r.Pause || r.Trouble != "" {
			continue
		}
		v.setSubject(r.Inject, history.Key{})
		refused := 0
		for _, w := range h.Writes {
			if !w.Accepted && w.At >= r.Inject && w.At <= r.Quiet.To {
				refused++
			}
		}
		switch {
		case refused > 0:
		case r.Taken == 0: // no newer incarnation started, which Settled reports
			v.ambiguous("%s, seed %d: the register refused nothing, and no failover had happened", r.Fault, r.Seed)
		default:
			v.violated("%s, seed %d: the register refused nothing, so fencing was not tested", r.Fault, r.Seed)
		}
	}
	return v
}
