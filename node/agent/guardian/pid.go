//go:build linux

package guardian

import "slices"

// pidOf returns the host PID of a command's main process, or 0 if it has exited.
func (r *Runner) pidOf(c *task) int {
	if r.config.Isolation == Group || r.guardian == nil {
		return c.pid
	}
	for _, pid := range slices.Backward(childrenOf(r.guardian.process.Pid)) { // the newest is the last
		if pidWithin(pid) == c.pid {
			return pid
		}
	}
	return 0
}

// pidWithin returns a process's PID in its innermost namespace, or 0 if it has exited.
func pidWithin(pid int) int {
	within, _ := lastStatusValue(pid, "NSpid")
	return within
}
