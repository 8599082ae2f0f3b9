package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// MaxExamples limits the violations listed for one invariant.
const MaxExamples = 10

// Verdict is the result of one checker.
type Verdict struct {
	Invariant string    `json:"invariant"`
	About     string    `json:"about"`
	Checked   int       `json:"checked"`
	Ambiguous int       `json:"undecided"`
	Violated  int       `json:"violated"`
	Optional  bool      `json:"optional,omitempty"` // nothing to check is no failure: the history has none of it
	Examples  []Finding `json:"examples,omitempty"`
	Notes     []string  `json:"notes,omitempty"` // of what was ambiguous

	here Finding // where the checker looks now
}

// Finding is one violation.
type Finding struct {
	Text string          `json:"text"`
	At   history.Instant `json:"at,omitempty"` // 0: of no moment
	Key  history.Key     `json:"key,omitzero"` // the child that it is about
}

// brief is a time as people read it.
func brief(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }

// look says what the findings that follow are about.
func (v *Verdict) look(at history.Instant, key history.Key) { v.here = Finding{At: at, Key: key} }

// OK reports whether the invariant held and was tested.
func (v *Verdict) OK() bool { return v.Violated == 0 && (v.Checked > 0 || v.Optional) }

func (v *Verdict) violated(format string, args ...any) {
	v.Violated++
	if len(v.Examples) < MaxExamples {
		found := v.here
		found.Text = fmt.Sprintf(format, args...)
		v.Examples = append(v.Examples, found)
	}
}

func (v *Verdict) ambiguous(format string, args ...any) {
	v.Ambiguous++
	if len(v.Notes) < MaxExamples {
		v.Notes = append(v.Notes, fmt.Sprintf(format, args...))
	}
}

// Report holds the verdicts for one history.
type Report []*Verdict

// All runs every checker.
func All(h *history.History) Report {
	return Report{
		Starts(h), Terminations(h), Lives(h), Fence(h), Settled(h), Windows(h), Linear(h), Streams(h), Truth(h), Faults(h), Calm(h),
	}
}

// OK reports whether every invariant held and was tested.
func (r Report) OK() bool { return !slices.ContainsFunc(r, func(v *Verdict) bool { return !v.OK() }) }

// Only returns the verdicts of the named invariants, or all verdicts if none is named.
func (r Report) Only(invariants ...string) Report {
	if len(invariants) == 0 {
		return r
	}
	return slices.DeleteFunc(slices.Clone(r), func(v *Verdict) bool { return !slices.Contains(invariants, v.Invariant) })
}

// Add adds the counts of another report of the same checkers, for a table over many histories.
func (r Report) Add(other Report) Report {
	if r == nil {
		for _, v := range other {
			r = append(r, &Verdict{Invariant: v.Invariant, About: v.About, Optional: v.Optional})
		}
	}
	for i, v := range other {
		r[i].Checked += v.Checked
		r[i].Ambiguous += v.Ambiguous
		r[i].Violated += v.Violated
		r[i].Examples = append(r[i].Examples, v.Examples...)
		r[i].Notes = append(r[i].Notes, v.Notes...)
	}
	return r
}

// String formats a table of counts, followed by the violations.
func (r Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-5s %-62s %8s %9s %8s\n", "", "", "checked", "undecided", "violated")
	for _, v := range r {
		verdict := ""
		switch {
		case v.Violated > 0:
			verdict = "  VIOLATED"
		case !v.OK():
			verdict = "  NOTHING CHECKED"
		}
		fmt.Fprintf(&b, "%-5s %-62s %8d %9d %8d%s\n", v.Invariant, v.About, v.Checked, v.Ambiguous, v.Violated, verdict)
	}
	for _, v := range r {
		for i, e := range v.Examples {
			if i == MaxExamples {
				break
			}
			fmt.Fprintf(&b, "%s violated: %s", v.Invariant, e.Text)
			if e.At != 0 {
				fmt.Fprintf(&b, " (at %d)", e.At)
			}
			b.WriteByte('\n')
		}
	}
	return b.String()
}

// Undecided lists what was ambiguous.
func (r Report) Undecided() string {
	var b strings.Builder
	for _, v := range r {
		for i, n := range v.Notes {
			if i == MaxExamples {
				break
			}
			fmt.Fprintf(&b, "%s undecided: %s\n", v.Invariant, n)
		}
	}
	return b.String()
}
