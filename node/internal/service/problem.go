package service

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// The severities of problems.
const (
	Warning  = "warning"
	Critical = "critical"
)

// Problem is a fault of a node, or of a workload if Supervisor is set. Package node exports it as
// NodeProblem.
type Problem struct {
	Node       sup.NodeName
	Supervisor sup.Name
	Kind       string
	Severity   string
	Detail     string
}

// Scope says which node looks for a kind of problem, and how often.
type Scope uint8

// The values of Scope.
const (
	// Local problems are those that each node finds in itself, without calling another.
	Local Scope = iota
	// Cluster problems follow from the leader's own data. Other nodes look for them only if they cannot
	// ask the leader.
	Cluster
	// Surveyed problems are like Cluster problems, but need calls to the nodes, so that scrapes of the
	// metrics look for them less often.
	Surveyed
)

// ProblemKind feeds status, the dashboard, the metric supnode_problems and its alerts.
type ProblemKind struct {
	Kind, Severity string
	Scope          Scope
	// Find leaves Kind and Severity empty. Viewers can read the details.
	Find func(context.Context) []Problem
}

// LocalProblem returns a kind of Local problem. find must be quick, and may return empty strings.
func LocalProblem(kind, severity string, find func() []string) ProblemKind {
	return ProblemKind{Kind: kind, Severity: severity, Find: func(context.Context) (found []Problem) {
		for _, detail := range find() {
			if detail != "" {
				found = append(found, Problem{Detail: detail})
			}
		}
		return found
	}}
}

// StateProblem returns a kind of Cluster problem that find reads from the state. It runs on the leader
// only, because the state of another server may be stale.
func StateProblem(h *Host, kind, severity string, find func(*fsm.State) []Problem) ProblemKind {
	return ProblemKind{Kind: kind, Severity: severity, Scope: Cluster, Find: func(context.Context) (found []Problem) {
		if s := h.Server(); s != nil && s.IsLeader() {
			s.View(func(state *fsm.State) { found = find(state) })
		}
		return found
	}}
}

// WorkloadProblem returns a problem of a supervisor.
func WorkloadProblem(of sup.Name, format string, args ...any) Problem {
	return Problem{Supervisor: of, Detail: fmt.Sprintf(format, args...)}
}
