//go:build linux

package daemon

import (
	"slices"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// A launcher such as npm exits at the stop signal, while its program is still finishing a job. A stop
// therefore waits for the processes that heed its signal (S14). All state of that wait is in the guardian,
// so that it outlasts a restart in place, and so that only one process decides whether the main process
// has exited in time.

const (
	// survivorPoll is the interval at which awaited processes are checked. SIGCHLD reports only orphans.
	survivorPoll = 100 * time.Millisecond
	// maxNamed bounds the awaited processes whose names are read before they are killed.
	maxNamed = 15
)

// survivorWait is the wait of one stop.
type survivorWait struct {
	group   int
	awaited []process     // those that are not known to have exited
	limit   time.Duration // counts from began
	began   agent.Instant // when the main process exited by itself, or 0
	overdue []string      // the names of awaited processes that had to be killed
}

// process identifies a process without a descriptor, so that any number can be awaited.
type process struct {
	pid   int
	start uint64 // always 0 under gVisor, where only the group reveals a reused PID
}

func (p process) runsIn(group int) bool {
	s, found := proc.ReadStat(p.pid)
	return found && !s.Dead() && s.Start == p.start && proc.Group(p.pid) == group
}

// prepareWait records the processes to wait for. It precedes the signal, because a handler may start
// further processes, or ignore the signal while it cleans up.
func (w *reaper) prepareWait(c *command, s unix.Signal, limit time.Duration) {
	c.wait = survivorWait{group: c.group(), limit: limit}
	pids := w.orphansIn(c.wait.group)
	if !slices.Contains(pids, c.pid) {
		pids = append(pids, c.pid)
	}
	for i := 0; i < len(pids) && !w.isFenceDue(); i++ {
		pid := pids[i]
		pids = append(pids, proc.Children(pid)...)
		if proc.Heeds(pid, c.wait.group, s) {
			stat, _ := proc.ReadStat(pid)
			c.wait.awaited = append(c.wait.awaited, process{pid, stat.Start})
		}
	}
}

// isFenceDue reports whether the lease has ended and the event loop has yet to notice.
func (w *reaper) isFenceDue() bool { return !w.fired && !boottime.TimerPending(wire.FDTimer) }

func (w *reaper) orphansIn(group int) []int {
	orphans, _ := w.orphans.List() // after a failure, the sweep kills them
	return slices.DeleteFunc(orphans, func(pid int) bool { return proc.Group(pid) != group })
}

// hasSurvivors drops exited processes until it finds one that runs.
func (s *survivorWait) hasSurvivors() bool {
	for len(s.awaited) > 0 && !s.awaited[0].runsIn(s.group) {
		s.awaited = s.awaited[1:]
	}
	return len(s.awaited) > 0
}

// beginWait is called when the main process has exited. It reports whether there is anything to wait for.
func (w *reaper) beginWait(c *command) bool {
	if c.wait.group == 0 || w.killed[c.pid] != 0 {
		return false
	}
	c.wait.began = boottime.Now()
	return c.wait.hasSurvivors()
}

// checkWaits ends the waits that are complete or out of time.
func (w *reaper) checkWaits() {
	for _, c := range w.waits {
		expired := time.Duration(boottime.Now()-c.wait.began) >= c.wait.limit
		if expired || !c.wait.hasSurvivors() {
			w.endWait(c)
		}
	}
}

// endWait starts killing the remaining processes of a command, if it is waiting.
func (w *reaper) endWait(c *command) {
	if c.state != waiting {
		return
	}
	s := &c.wait
	for !w.purging && len(s.overdue) < maxNamed && s.hasSurvivors() { // a fence has no time for names
		if name := proc.Name(s.awaited[0].pid); name != "" {
			s.overdue = append(s.overdue, name)
		}
		s.awaited = s.awaited[1:]
	}
	if s.hasSurvivors() || len(w.orphansIn(s.group)) > 0 { // the ID of an empty group can be reused
		_ = unix.Kill(-s.group, unix.SIGKILL)
	}
	w.beginSweep(c)
}
