package health

import (
	"cmp"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// The severities. A critical problem stops the heartbeat.
const (
	Warning  = "warning"
	Critical = "critical"
)

// Kind is a kind of problem. In Title and Remedy, the words SUBJECT, NODE and APP stand for those of a problem.
type Kind struct {
	Name     string
	Severity string
	// Cause marks a warning that explains critical problems, and is therefore listed among them.
	Cause   bool
	Title   string
	Meaning string // for the manual, in Markdown
	Remedy  string
	// OwnRemedy means that the remedy depends on the situation, so that the finder puts it into the detail.
	// Remedy then appears only in the manual.
	OwnRemedy bool
	// Alerts are the Prometheus alerts that fire for this kind instead of SupnodeProblem.
	Alerts []string
}

var kinds []*Kind // in the order of their declaration

func declare(k Kind) *Kind {
	kinds = append(kinds, &k)
	return &k
}

// lookup returns a kind and its position. It makes one up for a name that only a later release knows.
func lookup(name string) (*Kind, int) {
	if i := slices.IndexFunc(kinds, func(k *Kind) bool { return k.Name == name }); i >= 0 {
		return kinds[i], i
	}
	return &Kind{Name: name, Title: "SUBJECT: " + name}, len(kinds)
}

// Problem is a fault of a node, or of a workload if Supervisor is set. Package node exports it as NodeProblem.
// Viewers can read all of it, so it must not quote the output of a program.
type Problem struct {
	Node       sup.NodeName
	Supervisor sup.Name
	Kind       string
	Severity   string
	Detail     string
	// Subject tells apart the problems of one kind, node and supervisor. It stays the same while a problem lasts.
	Subject string
	Title   string
}

// About returns the problem with the given subject.
func (p Problem) About(subject string) Problem {
	p.Subject = subject
	return p
}

// String returns the problem on one line, without its severity.
func (p Problem) String() string {
	line := strings.Join(strings.Fields(p.Detail), " ")
	if p.Node != "" {
		return string(p.Node) + ": " + line
	}
	return line
}

func (p Problem) expand(template string) string {
	subject := cmp.Or(p.Subject, string(p.Supervisor), string(p.Node), "the cluster")
	return strings.NewReplacer("SUBJECT", subject, "NODE", string(p.Node), "APP", string(p.Supervisor)).Replace(template)
}

// Complete adds the kind and its remedy to the result of a finder, and its severity unless the finder has raised that.
func (k *Kind) Complete(p Problem) Problem {
	app, _, _ := strings.Cut(string(p.Supervisor), "/")
	p.Supervisor, p.Kind, p.Severity = sup.Name(app), k.Name, cmp.Or(p.Severity, k.Severity)
	if !k.OwnRemedy {
		p.Detail += "; " + p.expand(k.Remedy)
	}
	return p
}

// Title returns the headline of a problem.
func Title(p Problem) string {
	k, _ := lookup(p.Kind)
	return p.expand(k.Title)
}

// Compare orders causes before their effects, and both before the other warnings. Use it in a stable sort, because
// a finder lists the causes within its own kind first.
func Compare(a, b Problem) int {
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Node, b.Node))
}

func rank(p Problem) int {
	k, position := lookup(p.Kind)
	if p.Severity == Critical || k.Cause {
		return position
	}
	return len(kinds) + 1 + position
}

// Shorten returns at most limit items of a list, in their order. It omits those of the most frequent kinds, so
// that many lost nodes do not hide an outage, nor many outages their cause.
func Shorten[T any](list []T, limit int, kindOf func(T) string) []T {
	for perKind := limit; len(list) > limit && perKind > 0; perKind-- {
		seen := map[string]int{}
		list = slices.DeleteFunc(slices.Clone(list), func(item T) bool {
			seen[kindOf(item)]++
			return seen[kindOf(item)] > perKind
		})
	}
	return list[:min(len(list), limit)]
}
