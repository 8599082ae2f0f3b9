package guardian

import (
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// CommandSnapshot lists the processes of a running command, including its probes.
type CommandSnapshot struct {
	Key       sup.Key
	Inc       sup.Incarnation
	Status    string        // the last sd_notify STATUS
	Age       time.Duration // of the oldest process
	Processes []ProcessSnapshot
	Escaped   int // processes that have left the cgroup that enforces the command's limits
}

// ProcessSnapshot is the resource usage of one process.
type ProcessSnapshot struct {
	PID      int
	Start    uint64        // distinguishes processes with the same PID
	CPU      time.Duration // of the process itself
	ChildCPU time.Duration // of the descendants that it has reaped
	Resident int64         // bytes
	Shared   int64         // the part of Resident in files and shared memory; 0 for a lone process
}
