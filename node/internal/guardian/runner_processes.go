//go:build linux

package guardian

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
)

// currentGuardian returns the guardian, or nil while it is being restarted.
func (r *Runner) currentGuardian() *guardian {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.guardian
}

// track records the main process and mark of a running command.
func (r *Runner) track(t *task, pid int, m mark.Command) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPID[t.process.pid] == t {
		delete(r.byPID, t.process.pid)
	}
	t.process.pid, t.process.mark = pid, m
	r.byPID[pid], r.byMark[m] = t, t
}

// untrack undoes track. The PID and the mark may already have been reused.
func (r *Runner) untrack(t *task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPID[t.process.pid] == t {
		delete(r.byPID, t.process.pid)
	}
	if r.byMark[t.process.mark] == t {
		delete(r.byMark, t.process.mark)
	}
}

// rootOwner returns the task to which root, a direct child process of the guardian, belongs, or nil. A
// main process is found by its PID, and a probe or an adopted orphan by its mark.
func (r *Runner) rootOwner(g *guardian, root int) *task {
	pid := r.guardianPIDOf(root)
	r.mu.Lock()
	t := r.byPID[pid]
	r.mu.Unlock()
	if t != nil {
		return t
	}
	m := mark.ReadCommand(root, g.lockLimit)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byMark[m&^mark.Probe]
}

// cgroupOf returns the cgroup for the processes of a task, including its probes and guests, or nil for the guardian's.
func (r *Runner) cgroupOf(t *task) *cgroup.Group {
	if t.cgroup != nil || t.process.predatesCap {
		return t.cgroup
	}
	return r.cgroups.Shared()
}

// guardianPIDOf returns the PID under which the guardian knows one of its children.
func (r *Runner) guardianPIDOf(root int) int {
	if r.config.Isolation == PIDNamespace {
		return proc.NamespacePID(root)
	}
	return root
}

// owner returns the task that a process belongs to, or nil.
func (r *Runner) owner(pid int) *task {
	if g := r.currentGuardian(); g != nil {
		if root := proc.RootOf(pid, g.process.Pid); root != 0 {
			return r.rootOwner(g, root)
		}
	}
	return nil
}

// processes lists the processes of a task, parents first.
func (r *Runner) processes(t *task) []int {
	g := r.currentGuardian()
	if g == nil {
		return nil
	}
	return proc.Trees(g.process.Pid, func(root int) bool { return r.rootOwner(g, root) == t })
}

// pidOf returns the host PID of a command's main process, or 0 if it has exited.
func (r *Runner) pidOf(t *task) int {
	if t.isContainer() {
		return cmp.Or(t.containerMain(), containerInit(t.process.pid), t.process.pid) // init may have yet to fork
	}
	if r.config.Isolation == Group || r.guardian == nil {
		return t.process.pid
	}
	// The guardian has reported a PID of its own namespace. hostPID caches the search for the host's PID.
	if proc.NamespacePID(t.process.hostPID) == t.process.pid {
		return t.process.hostPID
	}
	for _, pid := range slices.Backward(proc.Children(r.guardian.process.Pid)) { // the newest is the last
		if proc.NamespacePID(pid) == t.process.pid {
			t.process.hostPID = pid
			return pid
		}
	}
	return 0
}
