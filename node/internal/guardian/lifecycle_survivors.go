//go:build linux

package guardian

import (
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// Behind a launcher, the actual program is among the processes that survive the main process. The guardian
// waits for those that heed the stop signal. A graceful stop reports the survivors that had to be killed.

// maxSurvivorWait bounds the wait of a stop without a timeout, which a helper that never exits would
// otherwise block forever. It is systemd's default stop time.
const maxSurvivorWait = 90 * time.Second

// signalAndWait sends the stop signal to the process group of a command on the host, and makes the guardian
// wait for its survivors.
func (r *Runner) signalAndWait(t *task, s unix.Signal) {
	wait := time.Duration(never) // the kill at the stop's deadline ends it
	r.mu.Lock()
	if t.stop.timeout < 0 {
		wait = r.config.survivorWait
	}
	r.mu.Unlock()
	if r.guardianTakesOrders() {
		r.send(wire.Order{Signal: &wire.Signal{ID: t.number, Signal: int(s), Wait: wait}})
	}
}

// maxOrphansExamined bounds the work of one stop on a node whose commands have left many orphans.
const maxOrphansExamined = 64

// watchSurvivors begins to watch the processes of a command that is about to get its stop signal.
func (r *Runner) watchSurvivors(t *task, s unix.Signal) {
	main := r.pidOf(t)
	// An orphan has lost its parent, and was adopted by the container's init or by the guardian.
	var orphans []int
	if t.isContainer() {
		if init := containerInit(t.process.pid); init != main {
			orphans = proc.Children(init)
		}
	} else if g := r.guardian; g != nil {
		orphans = proc.MainThreadChildren(g.process.Pid)
		orphans = orphans[:min(len(orphans), maxOrphansExamined)]
		orphans = slices.DeleteFunc(orphans, func(pid int) bool { return r.rootOwner(g, pid) != t })
	}
	orphans = slices.DeleteFunc(orphans, func(pid int) bool { return pid == main })
	t.stop.watch = proc.WatchSurvivors(main, orphans, s)
}

// reportSurvivors logs and returns the names of the processes that a graceful stop has killed besides the
// main process, or returns "".
func (r *Runner) reportSurvivors(t *task, reason sup.ExitReason) string {
	names := t.stop.runningAtTimeout
	if t.exit.waited {
		t.stop.watch.OmitAwaited()
		names = nil
	}
	mayHaveLeftSome := t.isContainer() || t.exit.leftProcesses // the guardian cannot see into a container
	if reason == sup.ExitShutdown && t.stop.signalled && mayHaveLeftSome {
		names = slices.Concat(t.exit.overdue, t.stop.watch.Names())
		if len(names) == 0 && t.exit.leftProcesses && !t.stop.watch.HasWorkers() {
			names = []string{"unidentified"}
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	names = slices.Compact(names)
	// A process chooses its own name, which ends up in an HTTP header.
	list := strings.Map(printableASCII, t.mask().Apply(strings.Join(names, ", ")))
	r.config.Logger.Warn("a stop killed leftover processes; if a script starts the program, start it with exec; "+
		"to avoid a wait for them, set stop_signal_to: main",
		"child", t.spawn.Key.String(), "processes", list)
	return list
}

func printableASCII(c rune) rune {
	if c < ' ' || c > '~' {
		return '?'
	}
	return c
}
