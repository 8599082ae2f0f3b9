package guardian

import (
	"bytes"
	"os"
	"strconv"
	"time"
)

// Snapshot measures all running commands in one pass over /proc.
func (r *Runner) Snapshot() []CommandSnapshot {
	g := r.currentGuardian()
	if g == nil || r.Health().Commands == 0 {
		return nil
	}
	children := map[int][]ProcessSnapshot{}
	for _, pid := range pids() {
		if s, found := readStat(pid); found {
			children[s.parent] = append(children[s.parent], ProcessSnapshot{
				PID: pid, Start: s.start, CPU: s.cpu, ChildCPU: s.childCPU, Resident: s.resident,
			})
		}
	}
	roots := map[*task][]ProcessSnapshot{}
	for _, root := range children[g.process.Pid] {
		if c := r.rootOwner(g, root.PID); c != nil {
			roots[c] = append(roots[c], root)
		}
	}
	commands, uptime := make([]CommandSnapshot, 0, len(roots)), time.Duration(now())
	for c, list := range roots {
		var age time.Duration
		for i := 0; i < len(list); i++ {
			list = append(list, children[list[i].PID]...)
			age = max(age, uptime-time.Duration(list[i].Start)*tick)
			if len(list) > 1 {
				list[i].Resident, list[i].Shared = readMemory(list[i].PID)
			}
		}
		r.mu.Lock()
		status := c.notify.status
		r.mu.Unlock()
		commands = append(commands, CommandSnapshot{Key: c.spawn.Key, Inc: c.spawn.Inc, Status: status, Age: age, Processes: list})
	}
	return commands
}

func readMemory(pid int) (resident, shared int64) {
	if f := bytes.Fields(readProc(pid, "statm", make([]byte, 128))); len(f) > 2 {
		resident, _ = strconv.ParseInt(string(f[1]), 10, 64)
		shared, _ = strconv.ParseInt(string(f[2]), 10, 64)
	}
	return resident * int64(os.Getpagesize()), shared * int64(os.Getpagesize())
}
