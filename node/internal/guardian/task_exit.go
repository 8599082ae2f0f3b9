//go:build linux

package guardian

import (
	"syscall"
	"time"
)

// exitState collects the facts from which the exit of a command is reported.
//
// Except for priorOOMKills, it is zero until the guardian has reported that all processes are dead.
type exitState struct {
	priorOOMKills uint64 // the host's count before the start
	runTime       time.Duration
	leftProcesses bool     // descendants outlived the main process
	waited        bool     // the main process exited by itself in a stop that waits for survivors
	overdue       []string // the names of awaited processes that had to be killed

	// These keep the guardian's report during phaseCleaning.
	status syscall.WaitStatus
	fenced bool // the command had no lease when it exited

	// finishCleanup sets these once, under Runner.mu.
	cleanedUp bool
	limitHit  string      // the resource limit that the command reached, if any
	tail      *outputTail // its last output
}

// finishCleanup records what the cleanup has found. It requires Runner.mu.
func (e *exitState) finishCleanup(limitHit string, tail *outputTail) {
	e.cleanedUp, e.limitHit, e.tail = true, limitHit, tail
}
