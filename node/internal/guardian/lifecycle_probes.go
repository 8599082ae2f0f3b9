//go:build linux

package guardian

import (
	"slices"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
)

// startProbes schedules the liveness probes and rechecks of a command that is ready.
func (r *Runner) startProbes(t *task) {
	if l := t.program.Liveness; l != nil {
		t.probes.schedule = newProbeSchedule(*l, boottime.Now())
	}
	t.probes.recheck = t.newRecheck(boottime.Now())
	if t.probes.anyActive() {
		r.advanceProbes(t)
	}
}

// advanceProbes collects probe results and starts or cancels probes that are due.
func (r *Runner) advanceProbes(t *task) {
	hasLease := r.hasLease(t)
	if !hasLease && !t.spawn.Keep {
		r.stopProbes(t)
		return
	}
	r.mu.Lock()
	results := t.probes.takeResults()
	r.mu.Unlock()
	for _, result := range results {
		result.record()
	}
	if t.starting() && t.probes.schedule.answered { // a readiness probe has succeeded
		r.passReadiness(t)
		return
	}
	if cause := t.errorsExceedLimit(); cause != "" {
		r.killUnhealthy(t, cause, cause+": "+t.probes.schedule.why)
		return
	}
	if r.loop.freezing || r.loop.pause.covers(t) || r.hasStrayProbe(t) {
		return
	}
	schedules, next := t.probes.active(), never
	runsProgram := func(schedule *probeSchedule) bool { return schedule.underway && schedule.spec.Command != nil }
	for _, schedule := range schedules {
		if schedule.spec.Command != nil && !schedule.underway && slices.ContainsFunc(schedules, runsProgram) {
			continue // the guardian runs one probe per command; this runs again when the other probe ends
		}
		again, unhealthy := r.advanceSchedule(t, schedule, hasLease)
		if unhealthy {
			r.killUnhealthy(t, schedule.cause(), schedule.verdict())
			return
		}
		next = min(next, again)
	}
	r.reportRecheck(t)
	r.wakeAt(t, &t.probes.timer, next)
}

// advanceSchedule starts and cancels the probes of one schedule. It returns when to call it again, or
// that the command has failed its liveness probe. A recheck never kills a command.
func (r *Runner) advanceSchedule(t *task, schedule *probeSchedule, hasLease bool) (again agent.Instant, unhealthy bool) {
	mayKill := schedule == t.probes.schedule
	for {
		action, again := schedule.next(boottime.Now())
		// Failures do not count without a lease. The command could not be restarted, and the cause may be
		// a dependency that was fenced (K5).
		if mayKill && !hasLease {
			schedule.failed = 0
		}
		if mayKill && schedule.verdict() != "" {
			return never, true
		}
		switch action {
		case probeStart:
			r.beginProbe(t, schedule)
		case probeCancel:
			r.cancelProbe(schedule.probe)
		case probeWait:
			return again, false
		}
	}
}

// reportRecheck tells the agent if a command has become unready or has recovered.
func (r *Runner) reportRecheck(t *task) {
	recheck := t.probes.recheck
	why, changed := recheck.change(boottime.Now())
	if changed {
		r.recordTask(t)
		r.sink(agent.Rechecked{Key: t.spawn.Key, Inc: t.spawn.Inc, Unready: why})
	}
	t.probes.unready.Store(recheck != nil && recheck.unready)
}

// killUnhealthy kills a command so that its exit counts as a crash. Only detail may quote a probe's output.
func (r *Runner) killUnhealthy(t *task, cause, detail string) {
	t.kill.recordFailure(cause, detail)
	r.stopProbes(t)
	r.killGroup(t, detail)
}
