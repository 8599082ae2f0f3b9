package page

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/check"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// MaxPictures limits the timelines of passing clusters. Failing clusters always get one.
const MaxPictures = 40

// Run collects the results of all clusters.
type Run struct {
	Again    string // the command that runs it again
	Began    time.Time
	Took     time.Duration
	Unplayed []string // faults skipped for lack of time or a binary
	Clusters []*Cluster
	Overload check.Overload // of the clusters that failed

	zero  history.Instant
	found int
	drawn int
}

// Cluster holds the results of one cluster.
type Cluster struct {
	Title   string
	Error   string // a startup failure or leftovers
	Kept    string // where its evidence is
	Rounds  []round
	Picture *picture
	Wrong   []violation
	Report  check.Report
	Lives   int
}

type round struct {
	Number                     int
	Name, Victims, Taken, Well string
	Broke                      bool
}

// violation holds one checker's findings during one fault.
type violation struct {
	Number  int
	Meaning string // the impact on users
	Found   []check.Finding
	When    string   // the time of the first finding
	Picture *picture // of its child, at that time
}

// meaning explains the user-visible impact of each violated invariant.
var meaning = map[string]string{
	"I1":     "An acknowledged start was lost",
	"I2":     "A child kept running after its termination was acknowledged",
	"I3a":    "Two copies of a child ran at the same time, or incarnations started out of order",
	"I3b":    "A fenced resource accepted a stale write, or fencing was not tested",
	"I4":     "The cluster did not converge to the expected state",
	"I5":     "The restart intensity was not enforced correctly",
	"I7":     "API responses were not linearizable",
	"I8":     "Events were lost, duplicated or inconsistent between consumers",
	"I8t":    "Events do not match what the children did",
	"keep":   "A quorum loss stopped a keep child or failed to fence another child",
	"budget": "A rollout exceeded its disruption budget",
	"cron":   "A scheduled time ran twice or early, or was missed without a fault",
	"F":      "A fault had no effect, or a node exited unexpectedly",
}

// Add adds a cluster without retaining its history.
func (r *Run) Add(title string, h *history.History, report check.Report, err error, kept string) {
	c := &Cluster{Title: title, Report: report, Kept: kept}
	r.Clusters = append(r.Clusters, c)
	if err != nil {
		c.Error = err.Error()
	}
	if h == nil {
		return
	}
	r.Overload = r.Overload.Add(check.FindOverload(h, report, err))
	span, ok := extent(h)
	if r.zero == 0 {
		r.zero = span.From
	}
	c.Wrong = wrong(h, report)
	for i := range c.Wrong {
		r.found++
		w := &c.Wrong[i]
		if w.Number = r.found; w.at() != 0 {
			w.When = seconds(w.at().Sub(r.zero))
		}
	}
	for i, v := range h.Rounds {
		c.Rounds = append(c.Rounds, describeRound(i+1, v))
	}
	c.Lives = len(h.Lives)
	if r.drawn++; !ok || r.drawn > MaxPictures && len(c.Wrong) == 0 {
		return
	}
	c.Picture = draw(h, span, r.zero, c.Wrong, func(history.Life) bool { return true })
	for i, w := range c.Wrong {
		c.Wrong[i].Picture = closeUp(h, r.zero, w)
	}
}

// Shown returns the clusters in the order of the page. It begins with the first whose nodes are killed,
// because that shows best how the cluster converges.
func (r *Run) Shown() []*Cluster {
	kills := func(v round) bool { return strings.HasPrefix(v.Name, "kill-") }
	i := slices.IndexFunc(r.Clusters, func(c *Cluster) bool { return slices.ContainsFunc(c.Rounds, kills) })
	if i < 0 {
		return r.Clusters
	}
	return slices.Concat(r.Clusters[i:i+1], r.Clusters[:i], r.Clusters[i+1:])
}

// wrong returns the violations by fault, most severe first.
func wrong(h *history.History, report check.Report) (all []violation) {
	for before := range len(h.Rounds) + 1 {
		for _, v := range report {
			w := violation{Meaning: meaning[v.Invariant]}
			for _, f := range v.Examples {
				if faultsBefore(h, f.At) == before {
					w.Found = append(w.Found, f)
				}
			}
			if before == 0 && v.Violated == 0 && !v.OK() {
				w.Meaning, w.Found = "Nothing was checked", []check.Finding{{Text: v.About}}
			}
			if len(w.Found) > 0 {
				all = append(all, w)
			}
		}
	}
	return all
}

// at returns the time of the first finding, or 0.
func (v violation) at() history.Instant { return v.Found[0].At }

func faultsBefore(h *history.History, at history.Instant) (n int) {
	for _, r := range h.Rounds {
		if r.Inject <= at {
			n++
		}
	}
	return n
}

// extent returns the time span with activity, excluding a clean final shutdown. ok is false if
// there was none.
func extent(h *history.History) (v history.Interval, ok bool) {
	if n := len(h.Rounds); n > 0 {
		v.To = max(h.Rounds[n-1].Quiet.To, h.Rounds[n-1].Converged) // a scenario has no quiet time
	}
	well := v.To != 0
	for _, l := range h.Lives {
		if l.Start != 0 && (v.From == 0 || l.Start < v.From) {
			v.From = l.Start
		}
		if !well {
			v.To = max(v.To, l.Last())
		}
	}
	return v, v.From != 0 && v.To > v.From
}

// closeUpMargin is how much time before and after a violation its own picture shows.
const closeUpMargin = 400 * time.Millisecond

// closeUp draws a close-up of the child involved in a violation, or returns nil.
func closeUp(h *history.History, zero history.Instant, w violation) *picture {
	at, key := w.at(), w.Found[0].Key
	if at == 0 || key == (history.Key{}) {
		return nil
	}
	span := history.Interval{From: at.Add(-closeUpMargin), To: at.Add(closeUpMargin)}
	p := draw(h, span, zero, []violation{w}, func(l history.Life) bool { return l.Key == key })
	if len(p.Bars) == 0 {
		return nil
	}
	return p
}

func describeRound(number int, r history.Round) round {
	t := round{Number: number, Name: r.Fault, Victims: strings.Join(r.Victims, ", "), Broke: r.Trouble != ""}
	if r.Taken != 0 {
		t.Taken = seconds(r.TakeoverTime)
	}
	if r.Converged != 0 {
		t.Well = seconds(r.RecoveryTime)
	}
	return t
}

// OK reports whether the run was conclusive and found no violation.
func (r *Run) OK() bool {
	return r.Faults() > 0 && !slices.ContainsFunc(r.Clusters, func(c *Cluster) bool { return c.Error != "" || !c.Report.OK() })
}

// Faults returns the number of injected faults.
func (r *Run) Faults() (n int) {
	for _, c := range r.Clusters {
		n += len(c.Rounds)
	}
	return n
}

// Sum returns the combined report of all clusters.
func (r *Run) Sum() (sum check.Report) {
	for _, c := range r.Clusters {
		if c.Report != nil {
			sum = sum.Add(c.Report)
		}
	}
	return sum
}

// Checks returns the numbers of checked, undecided and violated cases.
func (r *Run) Checks() (checked, undecided, wrong int) {
	for _, v := range r.Sum() {
		checked, undecided, wrong = checked+v.Checked, undecided+v.Ambiguous, wrong+v.Violated
	}
	return checked, undecided, wrong
}

// Verdict returns a one-line summary of the run.
func (r *Run) Verdict() string { return r.Head() + ": " + r.Facts() }

// Head returns the headline of the verdict.
func (r *Run) Head() string {
	switch _, _, wrong := r.Checks(); {
	case r.OK():
		return "No violations found"
	case wrong > 0:
		return "Found " + count(wrong, "violation")
	}
	return "Inconclusive"
}

// Facts summarizes what the run covered.
func (r *Run) Facts() string {
	checked, undecided, _ := r.Checks()
	text := count(r.Faults(), "fault")
	if r.Took > 0 {
		text += fmt.Sprintf(" in %v", r.Took.Round(time.Second))
	}
	text += ", " + count(checked, "check")
	if undecided > 0 {
		text += fmt.Sprintf(", %s undecided", thousands(undecided))
	}
	sum, exercised := r.Sum(), 0
	for _, v := range sum {
		if v.Checked > 0 {
			exercised++
		}
		if v.Invariant == "L5" && v.Checked > 0 {
			text += ", " + count(len(v.Kills), "needless kill")
		}
	}
	if len(sum) > 0 {
		text += fmt.Sprintf("; %d of %d invariants exercised", exercised, len(sum))
	}
	return text
}

func count(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return thousands(n) + " " + what
}

func thousands(n int) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

//go:embed page.html
var text string

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"percent": func(x float64) string { return fmt.Sprintf("%.2f%%", x) }, "thousands": thousands, "add": func(a, b int) int { return a + b },
	"join": func(s []string) string { return strings.Join(s, ", ") },
}).Parse(text))

// Write writes the page.
func (r *Run) Write(w io.Writer) error { return page.Execute(w, r) }
