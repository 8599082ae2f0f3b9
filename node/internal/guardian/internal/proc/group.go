//go:build linux

package proc

import (
	"bytes"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Group returns the process group of a process, or 0 if it is gone.
func Group(pid int) int {
	group, err := unix.Getpgid(pid)
	if err != nil {
		return 0
	}
	return group
}

// Name returns the name of a process, or "" if it is gone.
func Name(pid int) string { return strings.TrimSpace(string(ReadFile(pid, "comm", make([]byte, 32)))) }

// Heeds reports whether a signal to a process group would reach a process and have an effect on it.
func Heeds(pid, group int, s unix.Signal) bool {
	if Group(pid) != group {
		return false
	}
	status, _ := os.ReadFile(Path(pid, "status"))
	return !ignores(status, s)
}

// ignores reads /proc/PID/status. If that lacks the signal sets, as under gVisor, the signal's default decides.
func ignores(status []byte, s unix.Signal) bool {
	byDefault := s == unix.SIGWINCH || s == unix.SIGURG || s == unix.SIGCHLD || s == unix.SIGCONT
	return hasSignal(status, "SigIgn", s) || byDefault && !hasSignal(status, "SigCgt", s)
}

// hasSignal reports whether a signal set in /proc/PID/status contains s.
func hasSignal(status []byte, key string, s unix.Signal) bool {
	_, rest, _ := bytes.Cut(status, []byte("\n"+key+":\t"))
	set, _ := strconv.ParseUint(string(rest[:min(len(rest), 16)]), 16, 64)
	return set&(1<<(s-1)) != 0
}
