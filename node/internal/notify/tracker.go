package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// minDuration is how long a problem must last before it is posted.
	minDuration = time.Minute
	// missesToEnd is the number of consecutive checks that must miss a problem before it has ended. A
	// problem that comes and goes more quickly is posted once.
	missesToEnd = 3
	// A problem that returns within flapWindow of its posted end must then be absent for flapQuiet to end again.
	flapWindow, flapQuiet = 30 * time.Minute, 5 * time.Minute
	// takeoverQuiet is how long a new leader must miss a problem of its predecessor. It may need a while to
	// find that problem itself.
	takeoverQuiet = time.Minute
	// maxHold bounds how long the end of a problem waits for a successor.
	maxHold    = 5 * time.Minute
	maxTracked = 1000
	// maxChanges bounds one message. Further changes follow at the next check.
	maxChanges = 100
)

// subject identifies a problem across checks. It omits the detail, which may hold changing figures.
type subject struct {
	Kind       string       `json:"kind"`
	Severity   string       `json:"severity"`
	Supervisor sup.Name     `json:"supervisor,omitempty"`
	Node       sup.NodeName `json:"node,omitempty"`
	Name       string       `json:"subject,omitempty"`
}

// isSameChild reports whether two problems are about the same child, volume or route of an app.
func (s subject) isSameChild(other subject) bool {
	return s.Supervisor != "" && s.Name != "" && s.Supervisor == other.Supervisor && s.Name == other.Name
}

// change is the beginning or the end of a problem. It is part of the webhook's body.
type change struct {
	Status string `json:"status"` // firing or resolved
	subject
	Detail string    `json:"detail"`
	Others int       `json:"others,omitempty"` // further problems with the same subject
	Since  time.Time `json:"since"`

	position int // in the last list that had it
}

func (c change) problem() health.Problem {
	return health.Problem{Node: c.Node, Supervisor: c.Supervisor, Kind: c.Kind, Severity: c.Severity, Detail: c.Detail, Subject: c.Name}
}

func (c change) kind() string { return c.Kind }

const firing, resolved = "firing", "resolved"

// silences reports whether a node with this kind of problem may be unable to list its other problems, so that
// those have not ended.
func silences(kind string) bool {
	return kind == health.NodeDown.Name || kind == health.ServerDown.Name || kind == health.Unreachable.Name
}

type tracked struct {
	change                 // Status is empty while the problem is pending, until it has lasted for minDuration
	lastSeen time.Time     // at a check
	misses   int           // consecutive checks that did not list it
	quiet    time.Duration // how long it must be absent to end, in addition to missesToEnd
	posted   string        // the last status that the webhook has accepted
}

// tracker turns successive lists of problems into changes. The zero value is ready to use.
type tracker struct {
	problems map[subject]*tracked
	ended    map[subject]time.Time // the ends that were posted within flapWindow
}

func (t *tracker) add(x *tracked) {
	if t.problems == nil {
		t.problems, t.ended = map[subject]*tracked{}, map[subject]time.Time{}
	}
	t.problems[x.subject] = x
}

// keepOnly forgets the other problems without posting their end.
func (t *tracker) keepOnly(keep func(subject) bool) {
	maps.DeleteFunc(t.problems, func(k subject, _ *tracked) bool { return !keep(k) })
}

// see records the result of a check. The problems of the silent nodes may exist although they are not listed.
func (t *tracker) see(now time.Time, found []service.Problem, silent map[sup.NodeName]bool) {
	maps.DeleteFunc(t.ended, func(_ subject, at time.Time) bool { return now.Sub(at) > flapWindow })
	listed := map[subject]bool{}
	for i, p := range found {
		k := subject{p.Kind, p.Severity, p.Supervisor, p.Node, p.Subject}
		x := t.problems[k]
		switch {
		case listed[k]:
			x.Others++
			continue
		case x == nil && len(t.problems) >= maxTracked:
			continue
		case x == nil:
			x = &tracked{change: change{subject: k, Since: now}}
			t.add(x)
		}
		if _, returned := t.ended[k]; returned {
			x.quiet = flapQuiet
		}
		listed[k] = true
		x.Detail, x.Others, x.position = p.Detail, 0, i
		x.lastSeen, x.misses = now, 0
		if x.Status != "" || now.Sub(x.Since) >= minDuration {
			x.Status = firing
		}
	}
	for k, x := range t.problems {
		if listed[k] || x.Status != "" && silent[k.Node] && !silences(k.Kind) {
			continue
		}
		x.misses++
		switch {
		case x.misses < missesToEnd:
		case x.Status == "":
			delete(t.problems, k)
		case now.Sub(x.lastSeen) >= x.quiet || t.isSuperseded(x):
			x.Status = resolved
		}
	}
}

// isSuperseded reports whether a new problem of the same child is due to be posted. The end of x belongs in
// that message even if x has flapped, or it would follow alone while the child is still failing.
func (t *tracker) isSuperseded(x *tracked) bool {
	for _, next := range t.problems {
		if next.Status == firing && next.posted == "" && next.misses == 0 && next.isSameChild(x.subject) {
			return true
		}
	}
	return false
}

// changes returns what is due to be posted, with the current problems first and in their order.
func (t *tracker) changes(now time.Time) (changes []change) {
	var pending []*tracked
	for _, x := range t.problems {
		if x.Status == "" {
			pending = append(pending, x)
		}
	}
	for _, x := range t.problems {
		held := x.Status == resolved && now.Sub(x.lastSeen) < maxHold && slices.ContainsFunc(pending, x.mayContinueAs)
		if x.Status != x.posted && !held {
			changes = append(changes, x.change)
		}
	}
	changes = append(changes, companions(changes, pending)...)
	slices.SortFunc(changes, func(a, b change) int {
		return cmp.Or(cmp.Compare(a.Status, b.Status), health.Compare(a.problem(), b.problem()), cmp.Compare(a.position, b.position))
	})
	return health.Shorten(changes, maxChanges, change.kind)
}

// companions returns the pending problems that are about the same child as a new one, such as the crash loop of a
// service that is down. They are posted early, to save a second message.
func companions(changes []change, pending []*tracked) (early []change) {
	for _, x := range pending {
		accompanies := func(c change) bool { return c.Status == firing && c.isSameChild(x.subject) }
		if x.misses == 0 && slices.ContainsFunc(changes, accompanies) {
			c := x.change
			c.Status = firing
			early = append(early, c)
		}
	}
	return early
}

// mayContinueAs reports whether another problem can be the successor of x. The fault of a node can turn into that of
// any other node or app, and the reverse.
func (x *tracked) mayContinueAs(next *tracked) bool {
	return x.Supervisor == next.Supervisor || x.Supervisor == "" || next.Supervisor == ""
}

// markPosted records that the webhook has accepted the changes.
func (t *tracker) markPosted(now time.Time, changes []change) {
	for _, c := range changes {
		if x := t.problems[c.subject]; c.Status == firing {
			x.Status, x.posted = firing, firing
			continue
		}
		delete(t.problems, c.subject)
		if len(t.ended) < maxTracked {
			t.ended[c.subject] = now
		}
	}
}
