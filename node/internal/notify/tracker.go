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
	maxTracked  = 1000
	// maxChanges bounds one message. Further changes follow at the next check.
	maxChanges = 100
)

// view says what a list of problems covers.
type view uint8

const (
	leaderView   view = iota // all problems
	followerView             // all problems, of which the leader posts the new ones
	partialView              // a problem that is not listed may still exist
)

// subject identifies a problem across checks. It omits the detail, which may hold changing figures.
type subject struct {
	severity, kind string
	supervisor     sup.Name
	node           sup.NodeName
	name           string
}

// change is the beginning or the end of a problem. It is part of the webhook's body.
type change struct {
	Status     string       `json:"status"` // firing or resolved
	Kind       string       `json:"kind"`
	Severity   string       `json:"severity"`
	Supervisor sup.Name     `json:"supervisor,omitempty"`
	Node       sup.NodeName `json:"node,omitempty"`
	Subject    string       `json:"subject,omitempty"`
	Detail     string       `json:"detail"`
	Others     int          `json:"others,omitempty"` // further problems with the same subject
	Since      time.Time    `json:"since"`

	position int // in the last list that had it
}

func (c change) problem() health.Problem {
	return health.Problem{Node: c.Node, Kind: c.Kind, Severity: c.Severity, Detail: c.Detail}
}

func (c change) kind() string { return c.Kind }

const firing, resolved = "firing", "resolved"

// silences reports whether a node with this kind of problem may be unable to list its other problems, so that
// those have not ended.
func silences(kind string) bool {
	return kind == health.NodeDown.Name || kind == health.ServerDown.Name || kind == health.Unreachable.Name
}

type tracked struct {
	change        // Status is empty until the problem has lasted for minDuration
	misses int    // consecutive checks that did not list it
	posted string // the last status that the webhook has accepted
}

// tracker turns successive lists of problems into changes. The zero value is ready to use.
type tracker struct{ problems map[subject]*tracked }

func (t *tracker) any() bool { return len(t.problems) > 0 }

// see records the result of a check.
func (t *tracker) see(now time.Time, found []service.Problem, v view) {
	if t.problems == nil {
		t.problems = map[subject]*tracked{}
	}
	listed, silent := map[subject]bool{}, map[sup.NodeName]bool{}
	for i, p := range found {
		if silences(p.Kind) {
			silent[p.Node] = true
		}
		k := subject{p.Severity, p.Kind, p.Supervisor, p.Node, p.Subject}
		x := t.problems[k]
		switch {
		case listed[k]:
			x.Others++
			continue
		case v == followerView && (x == nil || x.Status == ""):
			continue
		case x == nil && len(t.problems) >= maxTracked:
			continue
		case x == nil:
			x = &tracked{change: change{Kind: p.Kind, Severity: p.Severity, Supervisor: p.Supervisor, Node: p.Node, Subject: p.Subject, Since: now}}
			t.problems[k] = x
		}
		listed[k], x.misses, x.Detail, x.Others = true, 0, p.Detail, 0
		x.position = i
		if now.Sub(x.Since) >= minDuration {
			x.Status = firing
		}
	}
	for k, x := range t.problems {
		if listed[k] || v == partialView || silent[k.node] && !silences(k.kind) {
			continue
		}
		if x.misses++; x.misses >= missesToEnd && x.Status == "" {
			delete(t.problems, k)
		} else if x.misses >= missesToEnd {
			x.Status = resolved
		}
	}
}

// changes returns what has yet to be posted, with the current problems first and in their order.
func (t *tracker) changes() (changes []change) {
	for x := range maps.Values(t.problems) {
		if x.Status != x.posted {
			changes = append(changes, x.change)
		}
	}
	slices.SortFunc(changes, func(a, b change) int {
		return cmp.Or(cmp.Compare(a.Status, b.Status), health.Compare(a.problem(), b.problem()), cmp.Compare(a.position, b.position))
	})
	return health.Shorten(changes, maxChanges, change.kind)
}

// posted records that the webhook has accepted the changes.
func (t *tracker) posted(changes []change) {
	for _, c := range changes {
		k := subject{c.Severity, c.Kind, c.Supervisor, c.Node, c.Subject}
		if t.problems[k].posted = c.Status; c.Status == resolved {
			delete(t.problems, k)
		}
	}
}
