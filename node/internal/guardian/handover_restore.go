//go:build linux

package guardian

import (
	"context"
	"encoding/json"
	"net"
	"time"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// restore adds a saved task to a runner that has not begun. The deadlines of starts, probes and the
// watchdog are postponed by gap, the duration of the handover. Nothing read the output meanwhile, so a
// full output pipe may have blocked the command.
func (r *Runner) restore(s *savedTask, h *inplace.Handover, gap int64) error {
	t := newTask(agent.Spawn{Spawn: s.Spawn})
	t.refusal, t.assignedPort = s.Refusal, s.Assigned
	t.stop = stopState{requested: s.Stop, timeout: s.StopIn, deadline: s.StopBy}
	t.drain.connsBy = s.DrainBy
	t.kill.requested = s.Kill
	if t.refusal == "" {
		r.tasks[t.id()] = t
		r.revisit(t) // the event loop then sets its timers
	}
	p := s.Running
	if p == nil {
		r.unprepared = append(r.unprepared, t)
		return nil
	}
	if err := json.Unmarshal(p.Program, &t.program); err != nil {
		return err
	}
	postponed := func(at agent.Instant) agent.Instant {
		if at == 0 {
			return 0
		}
		return at + gap
	}
	t.phase, t.number = phaseRunning, p.Number
	t.filesDir = p.Files
	t.restoreCredentials(p.Credentials)
	t.cgroup = p.Cgroup.Restore(h, r.config.Logger)
	t.start = startState{
		request:  wire.Spawn{Path: p.Path, Dir: p.Dir},
		deadline: postponed(p.SlowAt), timedOut: p.TooSlow, conditionMet: p.IsReady,
	}
	t.start.waited.Store(p.Waited)
	t.process = processState{
		mayExist: true, startedAt: time.Now().Add(-p.Ran - time.Duration(gap)),
		signals: p.Signals, escaped: p.Escaped, suspended: p.Suspended, predatesCap: !r.cgroups.Caps(p.PID),
	}
	t.stop.begun, t.stop.signalled = p.Asked, p.Signalled
	t.kill.failure, t.kill.detail = p.Hung, p.Forced
	t.exit.priorOOMKills = p.Killed
	n := p.Notify
	t.notify = notifyState{
		status: n.Status, errno: n.Errno, watchdog: n.Watchdog, aborted: n.Aborted,
		deadline: postponed(n.Deadline), initBy: postponed(n.InitBy), stopBy: n.StopBy,
	}
	if p.BundleDir != nil {
		t.bundles = &taskBundles{dir: *p.BundleDir}
	}
	t.restoreProbes(p, gap)
	r.loop.sentTasks[t.number] = t
	r.track(t, p.PID, p.Mark)
	return r.restoreDescriptors(t, p, h)
}

func (t *task) restoreProbes(p *savedProcess, gap int64) {
	if p.ProbeSpawn != nil {
		t.probes.livenessSpawn = *p.ProbeSpawn
	}
	if saved := p.Readiness; saved != nil {
		t.readiness = &readiness{launching: saved.Launching, awaitsListen: saved.Listen, passed: saved.Over}
		if saved.Listen {
			t.readiness.spec = *t.program.listenProbe(t.spawn)
		} else if spec := t.program.readyCondition(t.spawn); spec != nil { // a container may have none
			t.readiness.spec = *spec
		}
		if saved.ProbeSpawn != nil {
			t.readiness.probeSpawn = *saved.ProbeSpawn
		}
		for _, inode := range saved.Prior {
			t.readiness.prior = append(t.readiness.prior, sockdiag.Listener{Inode: inode})
		}
	}
	if p.Schedule != nil {
		if t.starting() {
			t.probes.schedule = t.newReadySchedule()
		} else {
			t.probes.schedule = newProbeSchedule(*t.program.Liveness, 0)
		}
		t.probes.schedule.restore(p.Schedule, gap)
	}
	if p.Recheck != nil {
		t.probes.recheck = t.newRecheck(0)
		t.probes.recheck.restore(p.Recheck, gap)
		t.probes.recheck.unready, t.probes.recheck.mayRecover = p.Recheck.Unready, p.Recheck.MayRecover
	}
}

func (schedule *probeSchedule) restore(s *savedSchedule, gap int64) {
	schedule.due, schedule.failed, schedule.why, schedule.answered = s.Due+gap, s.Failed, s.Why, s.Answered
}

func (r *Runner) restoreDescriptors(t *task, p *savedProcess, h *inplace.Handover) (err error) {
	log := logstore.OpenWriter(r.logs, t.spawn.Key)
	// Only the command has the write end, hence -1. If it has closed its output, an empty pipe stands in.
	if pipe := h.TakeFile(p.Output, "output"); pipe != nil {
		t.output = outputFrom(pipe, -1, log, t.mask())
	} else if t.output, err = newOutput(log, t.mask()); err != nil {
		return err
	}
	if pipe := h.TakeFile(p.Stderr, "stderr"); pipe != nil {
		t.output.stderr = outputFrom(pipe, -1, stderrOf{t.output}, t.mask())
	}
	t.output.policy = t.program.Log
	t.output.closeWriteEnd()
	t.output.tail.restore(p.Tail)
	if p.Siblings != 0 {
		t.network = &privateNetwork{}
		if len(p.DNS) == 2 {
			t.network.dnsUDP, t.network.dnsTCP = h.TakeFile(p.DNS[0], "dns"), h.TakeFile(p.DNS[1], "dns")
		}
		if t.network.socket, err = h.TakeSocket(p.Siblings); err != nil {
			return err
		}
	}
	if p.ChildSocket == 0 {
		return nil
	}
	socket, err := h.TakeSocket(p.ChildSocket)
	if err != nil {
		return err
	}
	t.childSocket = newChildSocket(func(pid int) bool { return r.owns(t, pid) }, r.config.Logger.With("child", t.spawn.Key.String()))
	t.childSocket.UnixListener = socket.(*net.UnixListener)
	return nil
}

// reattach starts the goroutines and timers of a restored task that is running.
func (r *Runner) reattach(t *task) {
	r.pump(t.output)
	r.serveChildSocket(t)
	r.serveNetwork(t)
	if t.starting() {
		if t.start.deadline != 0 {
			r.startInitTimer(t, t.start.deadline)
		}
		if !t.launching() {
			r.startReadyTimer(t)
		}
	}
	if t.bundles != nil {
		r.holdBundles(t)
	}
}

// holdBundles acquires the bundles of a restored task again, until the task releases them.
func (r *Runner) holdBundles(t *task) {
	ctx, cancel := context.WithCancel(context.Background())
	t.bundles.cancel = cancel
	r.work.Go(func() {
		// The cache keeps unused trees for a while after a start, so they are still there.
		original, _ := ParseProgram(t.spawn.Args)
		original.Image = "" // Podman has loaded the image, so its bundle is not needed
		for _, d := range sup.ExecArgs(original).Bundles() {
			if release, err := r.config.Bundles.Acquire(ctx, d); err == nil {
				defer release()
			}
		}
		<-ctx.Done()
		if !t.program.Writable {
			return
		}
		if err := bundle.RemoveCopy(t.bundles.dir); err != nil {
			r.config.Logger.Warn("cannot remove the writable copy of a bundle", "dir", t.bundles.dir, "error", err)
		}
	})
}
