//go:build linux

package guardian

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
)

// pidOf is the number of a command's first process as the host has it; 0 = it is gone.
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

// pidWithin is a process's number in the innermost PID namespace that it is in; 0 = it is gone.
func pidWithin(pid int) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	_, line, _ := bytes.Cut(status, []byte("\nNSpid:"))
	line, _, _ = bytes.Cut(line, []byte("\n"))
	numbers := bytes.Fields(line)
	if len(numbers) == 0 {
		return 0
	}
	within, _ := strconv.Atoi(string(numbers[len(numbers)-1]))
	return within
}
