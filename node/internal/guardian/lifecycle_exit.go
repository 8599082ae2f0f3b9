//go:build linux

package guardian

import (
	"cmp"
	"syscall"

	"github.com/supnode/supnode/internal/api/phrase"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// cleanUp finishes a task after the guardian reported its exit. It first empties the task's cgroup and,
// after an unexpected exit, collects the last output. The cgroup is removed afterwards. fenced means that
// the command had no lease when it exited.
func (r *Runner) cleanUp(t *task, status syscall.WaitStatus, fenced bool) {
	r.interruptPause(t, "has exited")
	r.untrack(t)
	if t.starting() { // a failed start has no client
		r.abandonAttachment(t)
	}
	killedOnRequest := t.kill.sent() && !t.kill.isFailure()
	unexpected := !fenced && !t.stop.begun && !killedOnRequest
	if t.cgroup == nil && !unexpected {
		r.reportExit(t, status, fenced)
		return
	}
	r.stopProbes(t)
	delete(r.loop.sentTasks, t.number)
	t.phase, t.exit.status, t.exit.fenced = phaseCleaning, status, fenced
	priorOOMKills := t.exit.priorOOMKills
	// conmon reports the signal that ended a container as a shell does.
	wasKilled := diedOfSIGKILL(status) || t.isContainer() && status.ExitStatus() == 128+int(syscall.SIGKILL)
	r.background(func() {
		limitHit := t.cgroup.Kill(r.quit)
		if limitHit == "" && unexpected && wasKilled {
			limitHit = r.explainKill(priorOOMKills)
		}
		tail := &outputTail{}
		if unexpected {
			tail = t.output.waitTail()
		}
		r.touch(t.id(), func(t *task) { t.exit.finishCleanup(limitHit, tail) })
		t.cgroup.Remove()
	})
}

// explainKill returns the exit detail of an unexpected SIGKILL, or "". priorOOMKills is the count before the start.
func (r *Runner) explainKill(priorOOMKills uint64) string {
	switch {
	case r.cgroups.HasJustKilled():
		return killedByNode
	case r.oomCounter.kills(uncached) > priorOOMKills:
		return outOfMemory
	}
	return ""
}

// reportExit finishes a task whose processes are gone. An exit before readiness is a failed start, unless
// it is normal and the child is not permanent.
func (r *Runner) reportExit(t *task, status syscall.WaitStatus, fenced bool) {
	status, hint := t.explainExecFailure(status)
	e := t.exited(status, fenced)
	e.Detail += hint
	e.LeftProcesses = t.exit.leftProcesses && !t.isEnding()
	e.Leftovers = r.reportSurvivors(t, e.Reason)
	switch succeeded := e.Reason == sup.ExitNormal && status.ExitStatus() == 0; {
	case succeeded && t.exit.leftProcesses:
		e.Detail, e.Cause = t.hint(), "exit status 0 after forking into the background"
	case succeeded:
		e.Detail, e.Cause = t.hint(), describeStatus(status)
	case e.LeftProcesses && t.spawn.Attempt != nil: // a scheduled run
		e.Detail += phrase.BackgroundKilled
	}
	if t.exit.tail != nil {
		e.Output = t.exit.tail.lines()
	}
	switch {
	case !t.starting():
	case e.Reason == sup.ExitNormal && t.spawn.MayEnd:
		r.sink(agent.Started{Key: t.spawn.Key, Inc: t.spawn.Inc})
	case e.Reason == sup.ExitNormal || e.Reason == sup.ExitError:
		e = r.asFailedStart(t, e, status)
	}
	r.finish(t, e)
}

// asFailedStart converts the exit of a command that never became ready.
func (r *Runner) asFailedStart(t *task, e agent.Ended, status syscall.WaitStatus) agent.Ended {
	detail, cause := cmp.Or(e.Detail, describeStatus(status)), e.Cause
	if detail != t.kill.failure { // the command exited by itself, and was not killed for being unready
		const early = "ended before it was ready: "
		detail, cause = early+detail, early+cause
	}
	detail += t.notify.statusSuffix()
	if e.Output != "" {
		detail += ": " + e.Output
	}
	const launched = false
	detail = cmp.Or(r.networkFailure(t, launched), detail) // Podman says only that the hook failed
	failed := withCause(cause, t.initFailed(detail))
	failed.LeftProcesses = e.LeftProcesses
	failed.Unfit = t.launching() // like a command that cannot be forked
	return failed
}

// finish releases a task's resources and reports its exit.
func (r *Runner) finish(t *task, e agent.Ended) {
	r.interruptPause(t, "has exited")
	t.stopTimers()
	r.stopMeasuringWaits(t)
	r.stopProbes(t)
	t.readiness.close()
	t.stop.watch.Close()
	t.stop.watch = nil
	t.network.close()
	t.bundles.release()
	_ = t.childSocket.Close()
	r.removeFiles(t.filesDir)
	if g := t.cgroup; g != nil && t.phase != phaseCleaning { // the cgroup has no live processes
		r.background(func() { g.End(r.quit) })
	}
	if t.output != nil {
		r.releaseAttachment(t)
		switch t.phase {
		case phasePreparing, phaseQueued:
			t.output.discard()
		default:
			t.output.finish() // its pump closes it
			r.background(func() { <-t.output.ended })
		}
	}
	t.phase = phaseFinished
	r.cgroups.AdjustCap()
	r.untrack(t)
	delete(r.loop.sentTasks, t.number)
	r.mu.Lock()
	if r.tasks[t.id()] == t { // a refused task was never added
		delete(r.tasks, t.id())
	}
	r.mu.Unlock()
	r.releaseContainer(t.spawn, t.program)
	if e.Reason == sup.ExitError || e.Reason == sup.ExitNormal && !t.spawn.MayEnd {
		r.failedRuns.record(t.spawn.Key, t.excerptSource())
	}
	r.forgetTask(t) // first, or the record of its successor could exist beside it
	r.sink(e)
}
