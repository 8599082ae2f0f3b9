//go:build linux

package guardian

import (
	"fmt"
	"math"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	sup "github.com/supnode/supnode/supervisor"
)

// awaitReady starts the readiness check of a running command.
func (r *Runner) awaitReady(t *task) {
	r.measureWaits(t)
	r.reportSlowStart(t)
	r.watchFirstConnection(t)
	switch check := t.readiness; {
	case check.spec.Notify, check.spec.Exit: // onNotified or reportExit completes the start
	case check.spec.After > 0:
		r.startReadyTimer(t)
	default:
		t.probes.schedule = t.newReadySchedule()
		r.advanceProbes(t)
	}
}

// startReadyTimer waits for ready.after, if that is set.
func (r *Runner) startReadyTimer(t *task) {
	if check := t.readiness; check.spec.After > 0 {
		check.timer = time.AfterFunc(check.spec.After.Std()-t.process.runTime(), func() {
			r.touch(t.id(), func(t *task) { t.start.conditionMet = true })
		})
	}
}

// passReadiness handles a readiness condition that holds. The command must also listen on its listenPorts.
func (r *Runner) passReadiness(t *task) {
	port := t.nextListenPort()
	if port == 0 {
		r.markReady(t)
		return
	}
	r.stopProbes(t)
	t.readiness.awaitsListen, t.readiness.spec = true, *portProbe(port)
	r.awaitReady(t)
}

// markReady completes the start of a command.
func (r *Runner) markReady(t *task) {
	stopTimer(t.start.timer)
	r.stopMeasuringWaits(t)
	t.output.setProbed(false)
	if t.readiness != nil {
		r.stopProbes(t)
		t.readiness.passed = true
	}
	r.sink(agent.Started{Key: t.spawn.Key, Inc: t.spawn.Inc, PID: r.pidOf(t)})
	r.expectClient(t)
	r.startProbes(t)
	r.resetWatchdog(t)
	r.recordTask(t)
}

// onStartTimeout handles a command that is not ready at its init_timeout.
func (r *Runner) onStartTimeout(t *task) {
	switch deadline := t.startDeadline(r.waitedSoFar(t)); {
	case boottime.Now() < deadline: // the limit has been extended
		r.wakeAt(t, &t.start.timer, deadline)
		if t.probes.schedule != nil {
			r.advanceProbes(t)
		}
	case t.staysUpUnready():
		r.continueUnready(t)
	default:
		r.killUnready(t)
	}
}

// continueUnready completes the start of a command that is slow to listen, but has worked with this spec
// before. It counts as unready until a recheck passes.
func (r *Runner) continueUnready(t *task) {
	r.markReady(t)
	if recheck := t.probes.recheck; recheck != nil {
		recheck.failed = recheck.spec.Failures // as if enough rechecks had failed
		recheck.why = fmt.Sprint("the command is not listening on port ", t.awaitedPort())
		r.advanceProbes(t)
	}
}

// killUnready kills a command that was not ready in time.
func (r *Runner) killUnready(t *task) {
	limit, waited := time.Duration(t.startLimit()), time.Duration(t.start.waited.Load())
	mostlyWaited := waited > t.process.runTime()/2
	if mostlyWaited {
		limit = time.Duration(t.limitAfterWaits(int64(waited.Round(time.Second))))
	}
	if t.awaitedPort() == 0 {
		limit -= time.Duration(t.start.listenedAfter.Load())
	}
	cause := "was not ready within " + limit.String()
	detail := cause + " (init_timeout)"
	if mostlyWaited {
		waits := fmt.Sprintf(", after it had waited %s for a processor or a disk", waited.Round(time.Second))
		cause, detail = cause+waits, detail+waits
	}
	switch schedule := t.probes.schedule; {
	case schedule != nil && schedule.why != "":
		detail += ": " + schedule.why
	case t.readiness.spec.Notify:
		detail += ": it did not send READY=1 to " + envNotifySocket
	}
	r.killUnhealthy(t, cause, detail)
}

// reportSlowStart tells the cluster, once per interval, what a starting command waits for.
func (r *Runner) reportSlowStart(t *task) {
	interval := time.Duration(t.spawn.ReportInterval)
	if interval == 0 || !t.starting() || t.isEnding() {
		return
	}
	now, runTime := boottime.Now(), t.process.runTime()
	due := t.start.advanceReport(runTime, interval)
	if due {
		latest := t.startDeadline(math.MaxInt64) // if it does nothing but wait
		left := sup.Duration(max(latest-now, 0))
		progress := fsm.StartProgress{Elapsed: sup.Of(t.start.lastReport), Left: left, Port: t.awaitedPort()}
		if t.awaitsFirstConnection() {
			progress.Port = t.program.port(t.spawn.ReadyFrom[0])
		}
		if t.probes.schedule != nil {
			progress.LastProbe = fsm.KeptText(t.probes.schedule.why)
		}
		r.sink(agent.Rechecked{Key: t.spawn.Key, Inc: t.spawn.Inc, Start: &progress})
	}
	untilNext := t.start.lastReport + interval - runTime
	r.wakeAt(t, &t.start.reportTimer, now+int64(untilNext))
}
