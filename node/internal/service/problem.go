package service

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	sup "github.com/supnode/supnode/supervisor"
)

// Problem is a fault of a node or of a workload.
type Problem = health.Problem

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

// ProblemKind joins a kind of problem with a function that finds it.
type ProblemKind struct {
	Kind  *health.Kind
	Scope Scope
	// Find leaves Kind and Title empty, and Severity unless the kind says when it becomes critical. Viewers can
	// read the details.
	Find func(context.Context) []Problem
}

// LocalProblem returns a kind of Local problem. find must be quick, and may return empty strings.
func LocalProblem(kind *health.Kind, find func() []string) ProblemKind {
	return ProblemKind{Kind: kind, Find: func(context.Context) (found []Problem) {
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
func StateProblem(h *Host, kind *health.Kind, find func(*fsm.State) []Problem) ProblemKind {
	return ProblemKind{Kind: kind, Scope: Cluster, Find: func(context.Context) (found []Problem) {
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

// LostNodeCommands returns the commands for a node that is gone for good. A server is replaced rather than removed,
// so that the cluster survives the next loss too.
func LostNodeCommands(state *fsm.State, name sup.NodeName) string {
	if !isServer(state, name) {
		return RemovalCommands(state, name)
	}
	replace := fmt.Sprintf("`supnode init --ssh %s=ADDR` with a new host", name)
	if _, unsaved := volumesByBackup(state, name); len(unsaved) > 0 {
		replace += fmt.Sprintf("; keep the old disk, which has the only copy of volumes without a backup, such as %s", unsaved[0])
	}
	return strings.Join(append(evacuationCommands(state, name), replace), ", then ") + rejoinAdvice(state, name) + "; see docs/operating/recovery.md"
}

// RejoinAdvice follows the advice to restore or keep the volume of a peer. A replicated service would reject the old
// data, or lose writes that the member has acknowledged since.
const RejoinAdvice = "a member of a replicated service rejoins empty instead of being restored (docs/guides/replicated.md)"

func rejoinAdvice(state *fsm.State, node sup.NodeName) string {
	for _, v := range state.Volumes("") {
		if v.Node == node && v.Copy != "" && state.IsPeerVolume(v.Key) {
			return fmt.Sprintf("; as for %s, %s", v.Key, RejoinAdvice)
		}
	}
	return ""
}

func isServer(state *fsm.State, name sup.NodeName) bool {
	n := state.Node(name)
	return n != nil && n.Voter || slices.ContainsFunc(state.Servers(), func(s fsm.Server) bool { return s.Node == name })
}

// evacuationCommands returns the commands that let the children of a stopped node run elsewhere.
func evacuationCommands(state *fsm.State, name sup.NodeName) (steps []string) {
	if state.NeedsRelease(name) {
		steps = append(steps, fmt.Sprintf("`supnode nodes release %s`", name))
	}
	saved, _ := volumesByBackup(state, name)
	if len(saved) == 1 {
		steps = append(steps, fmt.Sprintf("`supnode volumes restore %s --node NODE`", saved[0]))
	} else if len(saved) > 1 {
		steps = append(steps, "`supnode volumes restore --all --node NODE`")
	}
	return steps
}

// RemovalCommands returns the commands that remove a stopped node, in the order in which they are accepted. Its
// volumes are restored first, so that the node can still return with them if that fails.
func RemovalCommands(state *fsm.State, name sup.NodeName) string {
	steps := evacuationCommands(state, name)
	if isServer(state, name) {
		steps = append(steps, fmt.Sprintf("`supnode servers rm %s`", name))
	}
	if _, unsaved := volumesByBackup(state, name); len(unsaved) > 0 {
		steps = append(steps, fmt.Sprintf("`supnode nodes rm %s --yes`, which gives up its volumes that have no backup", name))
	} else {
		steps = append(steps, fmt.Sprintf("`supnode nodes rm %s`", name))
	}
	return strings.Join(steps, ", then ") + rejoinAdvice(state, name)
}

// volumesByBackup divides the volumes of a node into those with a backup and those without.
func volumesByBackup(state *fsm.State, node sup.NodeName) (saved, unsaved []sup.Key) {
	for _, v := range state.Volumes("") {
		switch {
		case v.Node != node || v.Copy == "":
		case state.Backup(v.Key).Last != 0:
			saved = append(saved, v.Key)
		default:
			unsaved = append(unsaved, v.Key)
		}
	}
	return saved, unsaved
}
