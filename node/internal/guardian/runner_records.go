//go:build linux

package guardian

import (
	"fmt"
	"time"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	sup "github.com/supnode/supnode/supervisor"
)

// A restart in place saves the runner and its tasks at once. A keeper gets the same state ahead, as records:
// one for the guardian, and one for each task from before its spawn until its exit is reported.

// taskPart is the name of recordedTask in the record of a task, and begins the name of that record.
const taskPart = "task"

// runnerPart is the name of savedRunner in a handover.
const runnerPart = "runner"

// savedRunner is the state of a frozen runner. The next release decodes it by its field names, so those
// never change. Told is the session that the guardian knows, Fenced is Runner.fencedAt, and Fence is
// Runner.fenceBudget.
type savedRunner struct {
	At       agent.Instant
	Policy   string // see Config.policy
	LockPath string
	Timer    inplace.FD
	Guardian savedGuardian
	Cgroups  cgroup.SavedTree
	Logs     logstore.Saved

	Session, Told, Lapsed sup.Session
	Deadline, Fenced      agent.Instant
	Fence                 int64
	LastNumber            uint64
	Tasks                 []savedTask
}

type savedGuardian struct {
	PID       int
	Version   int
	Socket    inplace.FD
	Cgroup    *cgroup.SavedGroup
	Age       time.Duration
	LockLimit uint64
}

// policy describes the settings that decide which commands may start.
func (c Config) policy() string {
	return fmt.Sprintf("%q %q %q %q %t",
		[]string(c.Allow), []string(c.DenyEnv), []string(c.Users), []string(c.Volumes), c.Containers != nil)
}

// saveGuardian returns the part of the state that changes only with the guardian.
func (r *Runner) saveGuardian(h *inplace.Handover, g *guardian) savedRunner {
	return savedRunner{
		At: boottime.Now(), Policy: r.config.policy(), LockPath: r.config.Lock.path, Timer: h.KeepFD(r.timer),
		Guardian: savedGuardian{
			PID: g.process.Pid, Version: g.version, Socket: h.Keep(g.conn), Cgroup: g.cgroup.Save(h),
			Age: time.Since(g.since), LockLimit: g.lockLimit,
		},
		Cgroups: r.cgroups.Save(),
	}
}

// recordGuardian requires the event loop.
func (r *Runner) recordGuardian(g *guardian) {
	r.config.Keeper.Record(runnerPart, func(h *inplace.Handover) { h.Put(runnerPart, r.saveGuardian(h, g)) })
}

// recordedTask is read only by the binary that wrote it.
type recordedTask struct {
	At    agent.Instant
	Saved savedTask
}

func (t *task) recordName() string { return fmt.Sprintf("%s %020d", taskPart, t.number) }

// inputRecord names the record that holds the write end of a program's stdin until the input is complete.
// A crash would otherwise close it, and the program would take a part of its input for the whole.
func inputRecord(number uint64) string { return fmt.Sprint("input ", number) }

// recordTask writes the record of a task that is being sent or runs. It requires the event loop.
func (r *Runner) recordTask(t *task) {
	if r.loop.sentTasks[t.number] != t {
		return
	}
	r.config.Keeper.Record(t.recordName(), func(h *inplace.Handover) {
		r.mu.Lock()
		defer r.mu.Unlock()
		s, _ := t.saveProcess(h) // the program was decoded from JSON, so it encodes
		h.Put(taskPart, recordedTask{boottime.Now(), s})
	})
}

func (r *Runner) forgetTask(t *task) {
	if t.number != 0 {
		r.config.Keeper.Forget(t.recordName())
	}
}

// hasStrayProbe reports whether a probe of a crashed process has yet to die. The guardian would refuse another.
func (r *Runner) hasStrayProbe(t *task) bool {
	for _, of := range r.loop.strays {
		if of == t {
			return true
		}
	}
	return false
}
