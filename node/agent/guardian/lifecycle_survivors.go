//go:build linux

package guardian

import (
	"slices"
	"strings"

	"github.com/supnode/supnode/node/agent/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
)

// The processes that remain when the main process exits are killed. Behind a start script, one of them is
// the actual program, so a graceful stop reports them. These functions only observe.

// maxOrphansExamined bounds the work of one stop on a node whose commands have left many orphans.
const maxOrphansExamined = 64

// watchSurvivors begins to watch the processes of a command that is about to get its stop signal.
func (r *Runner) watchSurvivors(t *task) {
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
	t.stop.watch = proc.WatchSurvivors(main, orphans)
}

// reportSurvivors logs and returns the names of the processes that a graceful stop has killed besides the
// main process, or returns "".
func (r *Runner) reportSurvivors(t *task, reason sup.ExitReason) string {
	names := t.stop.runningAtTimeout
	mayHaveLeftSome := t.isContainer() || t.exit.leftProcesses // the guardian cannot see into a container
	if reason == sup.ExitShutdown && t.stop.signalled && mayHaveLeftSome {
		names = t.stop.watch.Names()
		if len(names) == 0 && t.exit.leftProcesses && !t.stop.watch.HasWorkers() {
			names = []string{"unidentified"}
		}
	}
	if len(names) == 0 {
		return ""
	}
	// A process chooses its own name, which ends up in an HTTP header.
	list := strings.Map(printableASCII, t.spawn.Mask().Apply(strings.Join(names, ", ")))
	r.config.Logger.Warn("a stop killed leftover processes; if a script starts the program, start it with exec",
		"child", t.spawn.Key.String(), "processes", list)
	return list
}

func printableASCII(c rune) rune {
	if c < ' ' || c > '~' {
		return '?'
	}
	return c
}
