//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
)

// Snapshot measures all running commands in one pass over /proc.
func (r *Runner) Snapshot() []CommandSnapshot {
	g := r.currentGuardian()
	if g == nil || r.Health().Commands == 0 {
		return nil
	}
	children := map[int][]ProcessSnapshot{}
	for _, pid := range proc.UserPIDs() {
		if s, found := proc.ReadStat(pid); found {
			children[s.Parent] = append(children[s.Parent], ProcessSnapshot{
				PID: pid, Start: s.Start, CPU: s.CPU, ChildCPU: s.ChildCPU, Resident: s.Resident,
			})
		}
	}
	roots := map[*task][]ProcessSnapshot{} // the guardian's direct children, by task
	for _, root := range children[g.process.Pid] {
		if t := r.rootOwner(g, root.PID); t != nil {
			roots[t] = append(roots[t], root)
		}
	}
	commands, uptime := make([]CommandSnapshot, 0, len(roots)), time.Duration(boottime.Now())
	for t, list := range roots {
		var age time.Duration
		for i := 0; i < len(list); i++ { // list grows to include all descendants
			list = append(list, children[list[i].PID]...)
			age = max(age, uptime-time.Duration(list[i].Start)*proc.Tick)
			if len(list) > 1 { // several processes may share memory, which must not count twice
				list[i].Resident, list[i].Shared = proc.Memory(list[i].PID)
			}
		}
		r.mu.Lock()
		status := t.notify.status
		r.mu.Unlock()
		commands = append(commands, CommandSnapshot{Key: t.spawn.Key, Inc: t.spawn.Inc, Status: status, Age: age, Processes: list,
			Escaped: r.countEscaped(t, list)})
	}
	return commands
}

// countEscaped counts the processes that a command's limits do not cover, and warns about the first.
func (r *Runner) countEscaped(t *task, processes []ProcessSnapshot) (n int) {
	if t.cgroup == nil { // the field needs no lock, because it was set before the command started
		return 0
	}
	for _, p := range processes {
		to := t.cgroup.Escaped(p.PID)
		if to == "" {
			continue
		}
		if s, found := proc.ReadStat(p.PID); !found || s.Exiting() || s.Start != p.Start {
			continue
		}
		n++
		r.mu.Lock()
		warned := t.process.escaped
		t.process.escaped = true
		r.mu.Unlock()
		if !warned {
			r.config.Logger.Warn("limits no longer cover a process that left the command's cgroup",
				"child", t.spawn.Key.String(), "pid", p.PID, "cgroup", to)
		}
	}
	return n
}
