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
	Optional  bool      `json:"optional,omitempty"` // the checker may find nothing to check
	Examples  []Finding `json:"examples,omitempty"`
	Reasons   []Reason  `json:"reasons,omitempty"` // of all undecided cases
	Kills     []string  `json:"kills,omitempty"`   // see Calm

	here Finding // the subject of subsequent findings
}

// Reason groups the undecided cases that have the same cause.
type Reason struct {
	Count   int    `json:"count"`
	Example string `json:"example"`
	format  string
	excuse  Excuse
}

// An Excuse is a kind of finding that is undecided on a busy machine, and a violation on an idle one.
type Excuse int

const (
	notExcused Excuse = iota
	Delay             // a time bound was missed
	Disruption        // a child or a node stopped or started without a fault
)

// Finding is one violation.
type Finding struct {
	Text string          `json:"text"`
	At   history.Instant `json:"at,omitempty"` // 0 if it has no specific time
	Key  history.Key     `json:"key,omitzero"` // the child that it is about
}

// brief rounds a duration for display.
func brief(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }

// setSubject sets the subject of subsequent findings.
func (v *Verdict) setSubject(at history.Instant, key history.Key) { v.here = Finding{At: at, Key: key} }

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
	v.excused(notExcused, format, args...)
}

func (v *Verdict) excused(kind Excuse, format string, args ...any) {
	v.undecided(Reason{1, fmt.Sprintf(format, args...), format, kind})
}

func (v *Verdict) undecided(r Reason) {
	v.Ambiguous += r.Count
	if i := slices.IndexFunc(v.Reasons, func(known Reason) bool { return known.format == r.format }); i >= 0 {
		v.Reasons[i].Count += r.Count
	} else {
		v.Reasons = append(v.Reasons, r)
	}
}

// Report holds the verdicts for one history.
type Report []*Verdict

// All runs every checker that applies to the history. Those that it names must check something.
func All(h *history.History) Report {
	r := Report{
		Starts(h), Terminations(h), Lives(h), Fence(h), Settled(h), Windows(h), Linear(h), Streams(h), Truth(h),
		Keep(h), Budget(h), Schedule(h), Faults(h), Calm(h),
	}.Only(h.Invariants...)
	for _, v := range r {
		v.Optional = v.Optional && len(h.Invariants) == 0
	}
	return r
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

// Add adds the counts of another report. A nil report starts with an empty row for every invariant.
func (r Report) Add(other Report) Report {
	if r == nil {
		for _, v := range All(new(history.History)) {
			r = append(r, &Verdict{Invariant: v.Invariant, About: v.About, Optional: true})
		}
	}
	for _, v := range other {
		sum := r.Only(v.Invariant)[0]
		sum.Checked += v.Checked
		sum.Violated += v.Violated
		sum.Examples = append(sum.Examples, v.Examples...)
		sum.Kills = append(sum.Kills, v.Kills...)
		for _, reason := range v.Reasons {
			sum.undecided(reason)
		}
	}
	return r
}

// String formats a table of counts, followed by the violations.
func (r Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-6s %-55s %8s %9s %8s\n", "", "", "checked", "undecided", "violated")
	for _, v := range r {
		verdict := ""
		switch {
		case v.Violated > 0:
			verdict = "  VIOLATED"
		case !v.OK():
			verdict = "  NOTHING CHECKED"
		case v.Checked == 0:
			verdict = "  not exercised"
		}
		fmt.Fprintf(&b, "%-6s %-55s %8d %9d %8d%s\n", v.Invariant, v.About, v.Checked, v.Ambiguous, v.Violated, verdict)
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

// Undecided explains the undecided cases, with one example for each cause, and lists needless
// kills.
func (r Report) Undecided() string {
	var b strings.Builder
	for _, v := range r {
		for _, reason := range v.Reasons {
			fmt.Fprintf(&b, "%s undecided (%d): %s\n", v.Invariant, reason.Count, reason.Example)
		}
		for _, kill := range v.Kills[:min(len(v.Kills), MaxExamples)] {
			fmt.Fprintln(&b, "needless kill:", kill)
		}
	}
	return b.String()
}

// Excused describes the findings of the given kinds that are undecided only because the machine was busy.
func (r Report) Excused(kinds ...Excuse) (examples []string) {
	for _, v := range r {
		for _, reason := range v.Reasons {
			if slices.Contains(kinds, reason.excuse) {
				examples = append(examples, fmt.Sprintf("%s (%d): %s", v.Invariant, reason.Count, reason.Example))
			}
		}
	}
	return examples
}
