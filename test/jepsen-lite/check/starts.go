package check

import (
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// Starts checks I1: a child whose start was acknowledged ran, and is still running after
// convergence unless its termination was requested. A refused start leaves nothing running.
func Starts(h *history.History) *Verdict {
	v := &Verdict{Invariant: "I1", About: "acknowledged starts run and are not lost"}
	lives := byChild(h.Lives)
	ends := make(map[history.Key]history.Instant) // first attempt of a termination
	for _, op := range h.Ops {
		if op.Kind == history.OpTerminate && !op.Lost && (ends[op.Key] == 0 || op.Invoked < ends[op.Key]) {
			ends[op.Key] = op.Invoked
		}
	}
	var quiet history.Interval
	for _, r := range h.Rounds {
		if r.Quiet.To != 0 {
			quiet = r.Quiet
		}
	}
	for _, op := range h.Ops {
		if op.Kind != history.OpStart {
			continue
		}
		v.setSubject(op.Returned, op.Key)
		if op.Lost {
			missing(v, h, op)
			continue
		}
		running := ended(lives[op.Key], quiet)
		switch op.Outcome {
		case history.Maybe:
			v.ambiguous("the start of %s has no known outcome: %s", op.Key, op.Detail)
		case history.Refused:
			v.Checked++
			if quiet.To != 0 && quiet.From > op.Returned && running == "" {
				v.violated("the start of %s was refused (%s), but it is running", op.Key, op.Detail)
			}
		case history.OK:
			v.Checked++
			switch end := ends[op.Key]; {
			case len(lives[op.Key]) == 0:
				v.violated("the start of %s was acknowledged, but it never ran", op.Key)
			case end == 0 && quiet.To != 0 && quiet.From > op.Returned && running != "":
				v.violated("the start of %s was acknowledged and never undone, but the child is lost: %s", op.Key, running)
			}
		}
	}
	return v
}

// missing checks an acknowledged operation that a recovery lost. That is allowed only if the
// surviving disk never had it.
func missing(v *Verdict, h *history.History, op history.Op) {
	v.Checked++
	for _, r := range h.Recoveries {
		if r.At < op.Returned {
			continue
		}
		if op.Index > r.Index {
			v.ambiguous("the %s of %s was lost with the majority: the disk of %s ends at entry %d", op.Kind, op.Key, r.Node, r.Index)
		} else {
			v.violated("the %s of %s was acknowledged, entry %d had it, and it is missing after a recovery from a disk that ends at entry %d", op.Kind, op.Key, op.Index, r.Index)
		}
		return
	}
	v.violated("the %s of %s is missing, and there was no recovery", op.Kind, op.Key)
}

// forgotten reports whether a run was placed by an entry that a recovery lost.
func forgotten(h *history.History, l history.Life) bool {
	return slices.ContainsFunc(h.Recoveries, func(r history.Recovery) bool { return r.Forgets(l) })
}

// reportsLost reports whether a run was active when the surviving server was cut off, so that its
// placement survived but later reports did not.
func reportsLost(h *history.History, l history.Life) bool {
	return slices.ContainsFunc(h.Recoveries, func(r history.Recovery) bool {
		return l.Start < r.At && slices.ContainsFunc(history.Away(h.Actions, r.Node), func(v history.Interval) bool {
			return v.Holds(r.At) && l.Last() >= v.From
		})
	})
}

// Terminations checks I2: a child has no record later than the acknowledgement of its termination.
func Terminations(h *history.History) *Verdict {
	v := &Verdict{Invariant: "I2", About: "no activity after an acknowledged termination", Optional: len(h.Recoveries) > 0} // a run with only a recovery may have no acknowledged termination
	lives, excuse := byChild(h.Lives), exemptionsOf(h)
	for _, op := range h.Ops {
		if op.Kind != history.OpTerminate {
			continue
		}
		if op.Outcome == history.Maybe {
			v.ambiguous("the termination of %s has no known outcome: %s", op.Key, op.Detail)
		}
		if op.Outcome != history.OK {
			continue
		}
		if v.setSubject(op.Returned, op.Key); op.Lost {
			missing(v, h, op)
			continue
		}
		v.Checked++
		for _, l := range lives[op.Key] {
			late, excused := excuse.late(l, op.Returned)
			if excused > 0 {
				v.ambiguous("%s has %d records after its termination, while its guardian or the process itself was paused", l, excused)
			}
			if len(late) > 0 {
				v.violated("%s has %d records after its termination was acknowledged, the last %v later", l, len(late),
					brief(late[len(late)-1].Sub(op.Returned)))
			}
		}
	}
	return v
}

func byChild(lives []history.Life) map[history.Key][]history.Life {
	out := make(map[history.Key][]history.Life)
	for _, l := range lives {
		if len(l.Ticks) > 0 {
			out[l.Key] = append(out[l.Key], l)
		}
	}
	return out
}

// maxTickGap is how long the journal of a running child may be silent on a busy machine; its ticks are 10 ms apart.
const maxTickGap = 250 * time.Millisecond

// ended explains why no command of the child ran throughout quiet, or returns "" if one did.
func ended(lives []history.Life, quiet history.Interval) string {
	if quiet.To == 0 {
		return "no stability check ran"
	}
	why := "it has no records in the stability check"
	for _, l := range lives {
		switch {
		case l.Role != history.Main || l.Last() < quiet.From || l.Start > quiet.To:
		case l.Start > quiet.From:
			why = l.String() + " started in the stability check"
		case l.Last() < quiet.To.Add(-maxTickGap):
			why = l.String() + " ended in the stability check"
		default:
			return ""
		}
	}
	return why
}
