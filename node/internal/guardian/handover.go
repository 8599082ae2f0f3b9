//go:build linux

package guardian

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// Save adds the state of a frozen runner to a handover, from which [Resume] continues.
func (r *Runner) Save(h *inplace.Handover) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.saved = true
	g := r.guardian
	s := r.saveGuardian(h, g)
	s.Logs, s.LastNumber = logstore.Save(r.logs), r.loop.lastNumber
	s.Session, s.Told, s.Lapsed = r.session, r.loop.sentSession, r.lapsed
	s.Deadline, s.Fenced, s.Fence = r.deadline, r.fencedAt, r.fenceBudget
	// Refused tasks are not in r.tasks, but their exits have yet to be reported.
	refused := slices.DeleteFunc(slices.Clone(r.unprepared), func(t *task) bool { return t.refusal == "" })
	for _, t := range slices.AppendSeq(refused, maps.Values(r.tasks)) {
		saved, err := t.save(h)
		if err != nil {
			return fmt.Errorf("save %s: %w", t.spawn.Key, err)
		}
		s.Tasks = append(s.Tasks, saved)
	}
	h.GuardianPID = g.process.Pid
	h.Put(runnerPart, s)
	return nil
}

// Resume is like [Start] in a process that has restarted in place. It takes over the guardian and the
// commands of the previous binary, and ignores c.Lock. After an error the process must exit, which
// makes the guardian kill the commands.
func Resume(c Config, h *inplace.Handover, sink func(agent.Event)) (*Runner, error) {
	var s savedRunner
	r, g, err := s.restore(c, h, sink)
	if err != nil {
		return nil, err
	}
	r.session, r.lapsed = s.Session, s.Lapsed
	r.deadline, r.fencedAt, r.fenceBudget = s.Deadline, s.Fenced, s.Fence
	if r.fencedAt != 0 {
		r.cancelLeased()
	}
	gap := boottime.Now() - s.At // how long no runner was active
	for i := range s.Tasks {
		if err := r.restore(&s.Tasks[i], h, gap); err != nil {
			return nil, fmt.Errorf("restore %s: %w", s.Tasks[i].Spawn.Key, err)
		}
	}
	running := r.sentTasks()
	// If the guardian runs other commands than those that were restored, it kills them all and exits.
	if err := g.send(wire.Order{Audit: &wire.Audit{IDs: slices.Sorted(maps.Keys(r.loop.sentTasks))}}); err != nil {
		return nil, err
	}
	r.adoptGuardian(g)
	r.loop.sentSession, r.loop.lastNumber = s.Told, s.LastNumber
	r.setAlarm()
	for _, t := range running {
		r.reattach(t)
		r.recordTask(t)
	}
	c.Keeper.Commit() // before the event loop outdates the records of the previous binary
	if c.policy() != s.Policy {
		r.work.Go(func() { r.warnForbidden(running) })
	}
	r.wakeLoop()
	r.begin()
	return r, nil
}

// restore reads s from h, and returns a runner without tasks and the guardian that it has yet to adopt.
func (s *savedRunner) restore(c Config, h *inplace.Handover, sink func(agent.Event)) (*Runner, *guardian, error) {
	if err := h.Get(runnerPart, s); err != nil {
		return nil, nil, err
	}
	c.Lock = &Lock{path: s.LockPath}
	if err := c.complete(); err != nil {
		return nil, nil, err
	}
	g, err := s.Guardian.restore(h, c)
	if err != nil {
		return nil, nil, err
	}
	alarm, err := boottime.NewAlarm()
	if err != nil {
		return nil, nil, err
	}
	record, err := runrecord.Write(c.DataDir, c.NodeID)
	if err != nil {
		c.Logger.Warn("cannot write run record; new commands get no child socket", "error", err)
	}
	logstore.Restore(c.Logs, s.Logs)
	return newRunner(c, sink, h.TakeFD(s.Timer), alarm, s.Cgroups.Restore(c.Logger), record), g, nil
}

func (s savedGuardian) restore(h *inplace.Handover, c Config) (*guardian, error) {
	// A frozen runner does not reap its guardian, so the PID is still valid even if it has exited.
	// After a crash, its parent is the keeper.
	stat, found := proc.ReadStat(s.PID)
	if !found || stat.Parent != os.Getpid() && stat.Parent != inplace.MainPID() {
		return nil, errors.New("the guardian is not a child of this process")
	}
	process, err := os.FindProcess(s.PID)
	if err != nil {
		return nil, err
	}
	conn, err := unixConn(h.TakeFD(s.Socket))
	if err != nil {
		return nil, fmt.Errorf("take over the guardian's socket: %w", err)
	}
	g := newGuardian(process, conn)
	g.version, g.lockLimit = s.Version, s.LockLimit
	g.cgroup = s.Cgroup.Restore(h, c.Logger)
	g.since = time.Now().Add(-s.Age)
	if stat.Parent != os.Getpid() {
		g.pidfd, err = unix.PidfdOpen(s.PID, 0)
	}
	return g, err
}

// warnForbidden logs the running commands that the node could not start again.
func (r *Runner) warnForbidden(running []*task) {
	for _, t := range running {
		if poll.IsClosed(r.quit) {
			return
		}
		if err := r.startable(t.spawn.Args); err != nil {
			r.config.Logger.Warn("command keeps running, but the new config would not let it start again",
				"child", t.spawn.Key.String(), "reason", t.mask().Apply(err.Error()))
		}
	}
}
