//go:build linux

package guardian

import (
	"context"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// probeLater is the retry delay when wire.MaxProbes are running.
const probeLater = 50 * time.Millisecond

// beginProbe starts the probe that a schedule has asked for, or postpones it if the node cannot run it
// now.
func (r *Runner) beginProbe(t *task, schedule *probeSchedule) {
	if r.runningProbes.Load() >= wire.MaxProbes || r.guardian == nil {
		if r.guardian != nil && time.Since(r.loop.lastProbeWarning) > time.Minute {
			r.loop.lastProbeWarning = time.Now()
			r.config.Logger.Warn("too many probes are running; postponing others", "limit", wire.MaxProbes)
		}
		schedule.postpone(boottime.Now() + int64(probeLater))
		return
	}
	// The only schedule other than t.probes.schedule is the recheck, which repeats the readiness probe.
	p := &probe{seq: schedule.seq, task: t, schedule: schedule, checksReadiness: t.starting() || schedule != t.probes.schedule}
	schedule.probe = p
	if t.starting() && schedule.failed >= minRepeats {
		t.output.setProbed(true)
	}
	switch {
	case schedule.spec.Command == nil:
		r.runNetworkProbe(p)
	case t.isContainer():
		r.runContainerProbe(p)
	default:
		r.runProbe(p)
	}
}

// runNetworkProbe runs a TCP or HTTP probe in its own goroutine.
func (r *Runner) runNetworkProbe(p *probe) {
	spec := p.schedule.spec
	ctx, cancel := context.WithTimeout(r.probeContext(p.task), time.Duration(spec.Timeout))
	p.cancel = cancel
	check := r.networkProbe(p.task, spec)
	r.runningProbes.Add(1)
	r.work.Go(func() {
		defer r.runningProbes.Add(-1)
		defer cancel()
		r.queueResult(p.resultOf(check(ctx)))
	})
}

// runProbe asks the guardian to run a command probe.
func (r *Runner) runProbe(p *probe) {
	var err error
	if p.output, err = newOutput(noLog{io.Discard}, p.task.mask()); err != nil {
		r.queueCommandResult(p, err.Error())
		return
	}
	p.number = r.loop.nextNumber()
	request := *p.spawnRequest()
	request.ID, request.Of = p.number, p.task.number
	if err := r.guardian.spawn(&request, p.output, r.cgroupOf(p.task)); err != nil {
		p.output.discard()
		r.queueCommandResult(p, err.Error())
		return
	}
	r.loop.probes[p.number] = p
	r.runningProbes.Add(1)
	p.output.closeWriteEnd()
	r.pump(p.output)
}

// runContainerProbe runs a command probe in a container.
func (r *Runner) runContainerProbe(p *probe) {
	what := "liveness"
	if p.checksReadiness {
		what = "ready"
	}
	tail := &outputTail{mask: p.task.mask()}
	process := podman.Process{Args: p.schedule.spec.Command, Env: []string{envProbe + "=" + what}, Stdout: tail, Stderr: tail}
	ctx, cancel := context.WithCancel(r.probeContext(p.task))
	p.cancel = cancel
	run := p.task.prepareExec(r.cgroupOf(p.task))
	r.runningProbes.Add(1)
	r.background(func() {
		defer r.runningProbes.Add(-1)
		defer cancel()
		var why string
		if status, err := run(ctx, process); err != nil {
			why = tail.mask.Apply(err.Error())
		} else if status != 0 {
			why = fmt.Sprint("exit status ", status)
		}
		if text := tail.String(); why != "" && text != "" {
			why += ": " + text
		}
		r.queueCommandResult(p, why)
	})
}

// onProbeStarted handles the guardian's reply to a probe's spawn request.
func (r *Runner) onProbeStarted(p *probe, s wire.Started) {
	if s.PID != 0 {
		r.mu.Lock()
		p.pid, p.task.probes.pid = s.PID, s.PID
		r.mu.Unlock()
		return
	}
	if s.Refused {
		r.finishProbe(p, "the command is stopping")
		r.stopProbes(p.task)
		return
	}
	r.finishProbe(p, startFailure(s, *p.spawnRequest()))
}

// onProbeExit handles a probe's exit. The result is ignored if its command has exited too.
func (r *Runner) onProbeExit(p *probe, e wire.Exit) {
	why, status := "", syscall.WaitStatus(e.Status)
	if !status.Exited() || status.ExitStatus() != 0 {
		why = describeStatus(status)
	}
	r.finishProbe(p, why)
	if e.With { // the probe has ended together with its command
		r.stopProbes(p.task)
	}
}

// finishProbe queues the result of a probe that the guardian ran, once its output has been read. An
// empty why means success.
func (r *Runner) finishProbe(p *probe, why string) {
	p.exiting = true
	delete(r.loop.probes, p.number)
	r.runningProbes.Add(-1)
	r.mu.Lock()
	if p.pid != 0 && p.task.probes.pid == p.pid {
		p.task.probes.pid = 0
	}
	r.mu.Unlock()
	r.background(func() {
		if text := p.output.waitTail().String(); why != "" && text != "" {
			why += ": " + text
		}
		r.queueCommandResult(p, why)
	})
}

// queueCommandResult reports the result of a probe that ran a command.
func (r *Runner) queueCommandResult(p *probe, why string) {
	r.queueResult(probeResult{probe: p, why: why})
}

// queueResult passes a probe's result to the event loop.
func (r *Runner) queueResult(p probeResult) {
	r.touch(p.task.id(), func(t *task) { t.probes.results = append(t.probes.results, p) })
}

// stopProbes cancels a command's current and future probes.
func (r *Runner) stopProbes(t *task) {
	stopTimer(t.probes.timer)
	for _, schedule := range t.probes.active() {
		if schedule.underway && schedule.probe != nil {
			r.cancelProbe(schedule.probe)
		}
	}
	t.probes.schedule, t.probes.recheck = nil, nil
}

// cancelProbe cancels a probe that timed out or is no longer needed.
func (r *Runner) cancelProbe(p *probe) {
	switch {
	case p.cancel != nil:
		p.cancel()
	case r.loop.probes[p.number] == p && !p.exiting && r.guardianTakesOrders():
		r.send(wire.Order{Signal: &wire.Signal{ID: p.number, Signal: int(unix.SIGKILL)}})
	}
}

// loseProbes discards the probes of a dead guardian.
func (r *Runner) loseProbes() {
	for number, p := range r.loop.probes {
		delete(r.loop.probes, number)
		r.runningProbes.Add(-1)
		p.output.finish()
	}
}
