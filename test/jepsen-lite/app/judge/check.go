package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// ServeBound limits the time from the end of all faults until the site serves.
	ServeBound = 2 * time.Minute
	// ClearBound limits the time until no problem is left. A failed backup is retried only after minutes.
	ClearBound = 6 * time.Minute
	// An outage must be reported once most requests have failed in each outageStep of outageBound.
	outageBound, outageStep = 2 * time.Minute, 10 * time.Second
	// alarmLag is how long a critical problem may outlast a recovery or a failed request.
	alarmLag = 15 * time.Second
	// heartbeatGap is the silence that shows that the heartbeat, which is due twice a minute, has stopped.
	heartbeatGap = 75 * time.Second
)

// A Finding is something that went wrong.
type Finding struct {
	At   Time
	Text string
}

func (f Finding) String() string { return fmt.Sprintf("at %v: %s", f.At.Round(time.Second), f.Text) }

// A Verdict is the result for one promise.
type Verdict struct {
	Name, Promise string
	Checked       int
	Violations    []Finding
	Undecided     []Finding // a lack of CPU could explain these
}

func (v *Verdict) violate(at Time, format string, args ...any) {
	v.violateUnless(false, at, format, args...)
}

func (v *Verdict) violateUnless(starved bool, at Time, format string, args ...any) {
	if f := (Finding{at, fmt.Sprintf(format, args...)}); starved {
		v.Undecided = append(v.Undecided, f)
	} else {
		v.Violations = append(v.Violations, f)
	}
}

// A Report is a history with its verdicts.
type Report struct {
	*History
	Verdicts []Verdict
}

// Check judges a history.
func Check(h *History) Report {
	r := Report{History: h}
	for _, c := range []struct {
		name, promise string
		check         func(*Verdict)
	}{
		{"rows", "No acknowledged row is lost, except by a restore of an earlier backup", h.checkRows},
		{"single", "The database never runs twice", h.checkSingle},
		{"current", "The database never serves empty or older data unasked", h.checkCurrent},
		{"planned", "A planned action on a healthy cluster works, fails no request and leaves the database running", h.checkPlanned},
		{"minority", "Without a majority, a host with the database and a replica serves the site", h.checkMinority},
		{"alerts", "An outage of two minutes is in the status, and the operator is told", h.checkAlerts},
		{"quiet", "No critical problem is listed while nothing is wrong", h.checkQuiet},
		{"recovery", "After the faults, the site recovers and the problems clear with no operator", h.checkRecovery},
	} {
		v := Verdict{Name: c.name, Promise: c.promise}
		c.check(&v)
		r.Verdicts = append(r.Verdicts, v)
	}
	return r
}

// OK reports whether the run was complete, read rows back and broke no promise.
func (r Report) OK() bool {
	return r.Error == "" && !slices.ContainsFunc(r.Verdicts, func(v Verdict) bool {
		return len(v.Violations) > 0 || v.Name == "rows" && v.Checked == 0
	})
}

func (r Report) String() string {
	var b strings.Builder
	for _, v := range r.Verdicts {
		fmt.Fprintf(&b, "%-8s %6d checked  %s\n", v.Name, v.Checked, v.Promise)
		for _, f := range v.Violations {
			fmt.Fprintf(&b, "  VIOLATED %s %v\n", v.Name, f)
		}
		for _, f := range v.Undecided {
			fmt.Fprintf(&b, "  undecided on a busy machine, %v\n", f)
		}
	}
	if r.Error != "" {
		fmt.Fprintln(&b, "The run ended early:", r.Error)
	}
	return b.String() + r.Summary()
}

// Summary returns the result in one line.
func (r Report) Summary() string {
	result, kinds := "Failed", map[Kind]int{}
	if r.OK() {
		result = "Clean"
	}
	for _, e := range r.Events {
		kinds[e.Kind]++
	}
	return fmt.Sprintf("%s: %d requests, %d faults and %d actions in %v. The machine was busy for %v.", result, len(r.Requests),
		kinds[Fault], kinds[Action]+kinds[Planned], r.End.Round(time.Second), covered(r.Busy, Span{0, r.End}).Round(time.Second))
}

// discarded reports whether the operator had asked, by the given time, for a backup that may lack a row.
func (h *History) discarded(r Request, by Time) bool {
	return slices.ContainsFunc(h.Restores, func(restore Restore) bool {
		return restore.Start <= by && r.overlaps(Span{restore.Backup, restore.End})
	})
}

func (h *History) checkRows(v *Verdict) {
	known := map[int]bool{}
	for _, audit := range h.Audits {
		due := func(r Request) bool { return r.acknowledged() && r.End < audit.At && !h.discarded(r, audit.At) }
		v.Checked = len(h.requests(due))
		var lost []int
		for _, n := range audit.Absent {
			if due(h.Requests[n]) && !known[n] {
				known[n], lost = true, append(lost, n)
			}
		}
		if len(lost) > 0 {
			v.violate(h.Requests[lost[0]].End, "%d acknowledged rows are lost, from row %d to row %d", len(lost), lost[0], lost[len(lost)-1])
		}
	}
}

func (h *History) requests(match func(Request) bool) []Request {
	return slices.DeleteFunc(slices.Clone(h.Requests), func(r Request) bool { return !match(r) })
}

// inOrder visits each acknowledged request with those that were acknowledged before it began, the latest last.
func (h *History) inOrder(visit func(r Request, before []Request)) {
	byStart, n := h.requests(Request.acknowledged), 0
	byEnd := slices.SortedFunc(slices.Values(byStart), func(a, b Request) int { return cmp.Compare(a.End, b.End) })
	for _, r := range byStart {
		for byEnd[n].End < r.Start {
			n++
		}
		visit(r, byEnd[:n])
	}
}

func (h *History) checkSingle(v *Verdict) {
	for i, c := range h.Censuses {
		v.Checked += min(1, len(c.Hosts))
		if len(c.Hosts) > 1 && (i == 0 || len(h.Censuses[i-1].Hosts) < 2) {
			v.violate(c.At, "PostgreSQL runs on %s", strings.Join(c.Hosts, " and "))
		}
	}
	known := map[int64]bool{}
	h.inOrder(func(r Request, before []Request) {
		if len(before) > 0 && r.Database < before[len(before)-1].Database && !known[r.Database] {
			known[r.Database] = true
			v.violate(r.Start, "a database stored a row after its successor had stored one")
		}
	})
}

func (h *History) checkCurrent(v *Verdict) {
	known := map[int64]bool{}
	h.inOrder(func(r Request, before []Request) {
		for _, last := range slices.Backward(before) {
			if h.discarded(last, r.End) {
				continue
			}
			v.Checked++
			if r.Earlier <= last.Earlier && !known[r.Database] {
				known[r.Database] = true
				v.violate(r.Start, "the database has %d rows, but had %d before", r.Earlier, last.Earlier+1)
			}
			return
		}
	})
}

// starved reports whether a lack of CPU may have cost a node its lease or its leader during a period.
func (h *History) starved(s Span) bool {
	lost := func(p Problem) bool { return p.Kind == "node_down" || p.Kind == "network" }
	return covered(h.Stalls, s) > 0 || h.mostlyBusy(s) && h.reported(s, lost)
}

func (h *History) mostlyBusy(s Span) bool { return covered(h.Busy, s) > (s.End-s.Start)/2 }

func (h *History) checkPlanned(v *Verdict) {
	for _, e := range h.Events {
		if e.Kind != Planned || e.End == 0 {
			continue
		}
		v.Checked++
		if e.Error != "" {
			v.violateUnless(h.starved(e.Span), e.Start, "%s failed: %s", e.Name, e.Error)
		}
		failed := h.requests(func(r Request) bool { return r.Error != "" && e.contains(r.Start) })
		if len(failed) > 0 {
			r := failed[0]
			v.violateUnless(h.starved(e.Span), r.Start, "%s failed %d requests, the first at %s: %s", e.Name, len(failed), r.Host, r.Error)
		}
		if h.restartedDatabase(e.Span) {
			v.violateUnless(h.starved(e.Span), e.Start, "%s restarted the database", e.Name)
		}
	}
}

// restartedDatabase compares the database's start time in the responses before and after a period, because
// a quick restart need not fail a request.
func (h *History) restartedDatabase(s Span) bool {
	before := h.requests(func(r Request) bool { return r.acknowledged() && r.End < s.Start })
	after := h.requests(func(r Request) bool { return r.acknowledged() && r.Start > s.End })
	return len(before) > 0 && len(after) > 0 && before[len(before)-1].Database != after[0].Database
}

func (h *History) checkMinority(v *Verdict) {
	for _, m := range h.Minorities {
		visits := h.requests(func(r Request) bool { return r.Host == m.Host && m.contains(r.Start) })
		v.Checked += len(visits)
		if i := slices.IndexFunc(visits, func(r Request) bool { return r.Error != "" }); i >= 0 {
			v.violate(visits[i].Start, "%s failed a request: %s", m.Host, visits[i].Error)
		}
	}
}

// outages returns the first outageBound of each period in which most requests failed.
func (h *History) outages() (found []Span) {
	excess := make([]int, h.End/outageStep+1) // of failures over successes
	for _, r := range h.Requests {
		if r.acknowledged() {
			excess[r.Start/outageStep]--
		} else if r.Error != "" {
			excess[r.Start/outageStep]++
		}
	}
	var s Span
	for _, n := range excess {
		s.End += outageStep
		if n <= 0 {
			s.Start = s.End
		} else if s.End-s.Start == outageBound {
			found = append(found, s)
		}
	}
	return found
}

func (h *History) checkAlerts(v *Verdict) {
	for _, outage := range h.outages() {
		v.Checked++
		starved := covered(h.Stalls, outage) > outageStep
		settled := Span{outage.Start + outageStep, outage.End} // the outage began within its first step
		answers := slices.ContainsFunc(h.Statuses, func(s Status) bool { return settled.contains(s.At) && !s.Silent })
		if answers && !h.reported(outage, Problem.current) { // without any host, supnode status itself fails
			v.violateUnless(starved, outage.End, "most requests have failed for %v, and the status names no problem", outageBound)
		}
		trouble := Span{End: outage.End} // an alert counts unless the cluster has recovered since
		for _, e := range h.Events {
			if e.Kind == Recovery && e.End < outage.Start+outageStep {
				trouble.Start = max(trouble.Start, e.End)
			}
		}
		beating := slices.ContainsFunc(h.Heartbeats, Span{outage.End - heartbeatGap, outage.End}.contains)
		if beating && !slices.ContainsFunc(h.Alerts, trouble.contains) {
			v.violateUnless(starved, outage.End, "most requests have failed for %v, the webhook was not called and the heartbeat continues", outageBound)
		}
	}
}

// checkQuiet finds false alarms. A planned action is no excuse for one.
func (h *History) checkQuiet(v *Verdict) {
	var troubles []Span
	for i, e := range h.Events {
		planned := e.Kind == Planned || e.Kind == Recovery && i > 0 && h.Events[i-1].Kind == Planned
		if !planned {
			troubles = append(troubles, e.Span)
		}
	}
	for _, r := range h.requests(func(r Request) bool { return !r.acknowledged() }) {
		troubles = append(troubles, r.Span)
	}
	known := map[string]bool{}
	for _, s := range h.Statuses {
		recent := Span{s.At - alarmLag, s.At}
		if slices.ContainsFunc(troubles, recent.overlaps) {
			continue
		}
		v.Checked++
		for _, p := range s.Problems {
			if p.Severity == "critical" && !known[p.Kind] && !h.isElection(p, s) {
				known[p.Kind] = true
				v.violateUnless(h.starved(recent), s.At, "nothing is wrong, but %s reports %v", s.Host, p)
			}
		}
	}
}

// isElection reports whether a host lacks a leader during a planned action, which may restart or replace it.
func (h *History) isElection(p Problem, s Status) bool {
	return p.Kind == "no_leader" && slices.ContainsFunc(h.Events, func(e Event) bool { return e.overlaps(Span{s.At - alarmLag, s.At}) })
}

// Overdue returns an error if a recovery that has lasted for the period s has missed a bound.
func (h *History) Overdue(s Span) error {
	switch elapsed := h.Elapsed(s); {
	case elapsed > ClearBound:
		return h.Healthy(s)
	case elapsed > ServeBound:
		return h.Serving(s)
	}
	return nil
}

func (h *History) checkRecovery(v *Verdict) {
	for _, e := range h.Events {
		if e.Kind != Recovery || e.End == 0 {
			continue
		}
		v.Checked++
		for s := e.Span; s.End > s.Start; s.End -= time.Second {
			if err := h.Overdue(s); err != nil {
				v.violate(s.End, "%v after the last step, %v", (s.End - s.Start).Round(time.Second), err)
				break
			}
		}
	}
}
