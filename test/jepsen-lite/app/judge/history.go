// Package judge is an implementation detail that checks and draws the history of the workload app. It
// reads no clock and no file, and a history holds only what the visitors and the operator of a site
// can see.
package judge

import (
	"fmt"
	"slices"
	"time"
)

// Time counts from the start of a run.
type Time = time.Duration

// A Span is a period. Its End is zero until it is over.
type Span struct{ Start, End Time }

func (s Span) contains(t Time) bool { return s.Start <= t && (s.End == 0 || t <= s.End) }

func (s Span) overlaps(other Span) bool { return s.contains(other.Start) || other.contains(s.Start) }

// History is the evidence of one run. Each list is in the order in which its entries began.
type History struct {
	Rerun string // the command that repeats the run
	Error string // why the run could not continue
	End   Time

	Requests   []Request // the index is the number of the row
	Events     []Event
	Restores   []Restore
	Minorities []Minority
	Audits     []Audit
	Statuses   []Status
	Censuses   []Census
	Alerts     []Time // the webhook was told of a new problem
	Heartbeats []Time

	Busy   []Span // processes were nearly always waiting for a CPU
	Stalls []Span // the harness itself did not run
}

// A Request asks the site to store a row.
type Request struct {
	Span
	Host     string
	Error    string `json:",omitempty"`
	Earlier  int    // the rows that the database already had
	Database int64  // the start time of the database that answered
}

func (r Request) acknowledged() bool { return r.End != 0 && r.Error == "" }

// Kind says what is expected of the site during an Event.
type Kind string

// The values of Kind.
const (
	Fault    Kind = "fault"    // requests may fail
	Action   Kind = "action"   // during a fault, or with documented downtime; it and requests may fail
	Planned  Kind = "planned"  // on a healthy cluster; neither it nor a request may fail
	Recovery Kind = "recovery" // nobody acts, and the cluster must become healthy
)

// An Event is a step of the run.
type Event struct {
	Span
	Kind  Kind
	Name  string
	Error string `json:",omitempty"`
}

// A Restore is the operator's request to return to the backup that began at Backup.
type Restore struct {
	Span
	Backup Time
}

// A Minority is a period without a majority, in which Host had the database and a replica.
type Minority struct {
	Span
	Host string
}

// An Audit lists the rows that were requested before At and that the site does not have.
type Audit struct {
	At     Time
	Absent []int
}

// A Status is one host's answer to the queries of supnode status.
type Status struct {
	At       Time
	Host     string
	Problems []Problem `json:",omitempty"`
	Unready  string    `json:",omitempty"` // why the app is not known to be complete
	Silent   bool      `json:",omitempty"` // the host did not answer
}

// A Problem is a line of supnode status.
type Problem struct{ Kind, Severity, Node, Detail string }

// current is false for a notice that stays longer than ClearBound after its cause has ended.
func (p Problem) current() bool { return p.Kind != "proxy_failed" && p.Kind != "lease_lapses" }

// A Census names the host of each PostgreSQL server in the process lists.
type Census struct {
	At    Time
	Hosts []string
}

const (
	// SlowRequest is the time that the app spends on its slowest page.
	SlowRequest = 6 * time.Second
	// The site is serving once it has answered steadyRequests within steadyPeriod, and failed none.
	steadyPeriod, steadyRequests = 6 * time.Second, 10
	// busySlowdown is how much longer everything may take on a busy machine.
	busySlowdown = 3
)

// Elapsed returns the length of a period, in which the time on a busy machine counts less.
func (h *History) Elapsed(s Span) time.Duration {
	return s.End - s.Start - covered(h.Busy, s)*(busySlowdown-1)/busySlowdown
}

func covered(by []Span, s Span) (total time.Duration) {
	for _, b := range by {
		total += max(0, min(b.End, s.End)-max(b.Start, s.Start))
	}
	return total
}

// Serving returns nil if visitors had no complaint in the last seconds of a period.
func (h *History) Serving(s Span) error {
	from, answered := s.End-steadyPeriod, 0
	if from < s.Start {
		return fmt.Errorf("the site was observed for less than %v", steadyPeriod)
	}
	for _, r := range h.Requests {
		switch open := r.End == 0 || r.End > s.End; {
		case open && r.Start < s.End-SlowRequest-time.Second:
			return fmt.Errorf("a request to %s has no answer", r.Host)
		case open || r.End < from:
		case r.Error != "":
			return fmt.Errorf("a request to %s failed: %s", r.Host, r.Error)
		default:
			answered++
		}
	}
	if answered < steadyRequests {
		return fmt.Errorf("only %d requests were answered", answered)
	}
	return nil
}

// Healthy is like Serving, but also requires that the last status of every host is clean.
func (h *History) Healthy(s Span) error {
	if err := h.Serving(s); err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, status := range slices.Backward(h.Statuses) {
		if status.At > s.End || seen[status.Host] {
			continue
		}
		seen[status.Host] = true
		switch i := slices.IndexFunc(status.Problems, Problem.current); {
		case status.At < s.Start:
			return fmt.Errorf("%s has not shown its status", status.Host)
		case i >= 0:
			return fmt.Errorf("%s reports %v", status.Host, status.Problems[i])
		case status.Unready != "":
			return fmt.Errorf("%s reports: %s", status.Host, status.Unready)
		}
	}
	return nil
}

// HasFault reports whether a fault was in effect at any time of a period.
func (h *History) HasFault(s Span) bool {
	return slices.ContainsFunc(h.Events, func(e Event) bool { return e.Kind == Fault && e.overlaps(s) })
}

// reported returns whether a host listed a matching problem during a period.
func (h *History) reported(s Span, match func(Problem) bool) bool {
	return slices.ContainsFunc(h.Statuses, func(status Status) bool {
		return s.contains(status.At) && slices.ContainsFunc(status.Problems, match)
	})
}
