//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

// maxDispatch limits the spawns sent per iteration, so that a bulk start cannot delay stops.
const maxDispatch = 64

// prepare resolves a command in the background, because file system access may block.
func (r *Runner) prepare(t *task) {
	switch {
	case t.phase == phaseFinished: // it was stopped while it waited for its bundles
		return
	case t.refusal != "":
		r.finish(t, t.initFailed(t.refusal))
		return
	case !r.isLiveSession(t.spawn.Session):
		r.finish(t, t.notStarted())
		return
	case r.awaitBundles(t): // prepare runs again when the downloads have ended
		return
	}
	if t.spawn.InitTimeout > 0 {
		r.startInitTimer(t, boottime.Now()+min(t.spawn.InitTimeout, int64(wire.MaxNotifyTimeout)))
	}
	r.background(func() {
		p := preparedTask{task: t, priorOOMKills: r.oomCounter.kills(time.Second)}
		p.err = r.setUp(&p)
		select {
		case r.loop.prepared <- p:
		case <-r.quit:
			r.discard(p)
		}
	})
}

// startInitTimer sets the instant at which a task's init_timeout expires.
func (r *Runner) startInitTimer(t *task, at agent.Instant) {
	t.start.deadline = at
	t.start.timer = time.AfterFunc(time.Duration(at-boottime.Now()), func() {
		r.touch(t.id(), func(t *task) { t.start.timedOut = true })
	})
}

// onPrepared queues a prepared task for the guardian, or fails its start.
func (r *Runner) onPrepared(p preparedTask) {
	t := p.task
	switch {
	case t.phase != phasePreparing: // it was stopped meanwhile
		r.discard(p)
	case p.err != nil:
		t.program, t.credentials = p.program, p.credentials
		r.discard(p)
		r.finish(t, t.initFailed(t.mask().Apply(p.err.Error())))
	default:
		t.phase = phaseQueued
		t.resources = p.resources
		t.start.request = p.request
		t.probes.livenessSpawn = p.livenessSpawn
		t.exit.priorOOMKills = p.priorOOMKills
		t.notify.watchdog = p.program.Watchdog.Std()
		r.loop.queue = append(r.loop.queue, t)
	}
}

// dispatch sends prepared tasks to the guardian and fails those whose session has expired.
func (r *Runner) dispatch() {
	r.mu.Lock()
	session, fenced := r.session, r.fencedAt != 0
	r.mu.Unlock()
	if fenced {
		for _, t := range r.unsentTasks() {
			r.finish(t, t.notStarted())
		}
	}
	if r.guardian == nil {
		return
	}
	if session != r.loop.sentSession && !fenced { // the guardian refuses the spawns of a session that it does not know
		r.loop.sentSession = session
		r.send(wire.Order{Session: &session})
	}
	for range min(len(r.loop.queue), maxDispatch) {
		t := r.loop.queue[0]
		r.loop.queue = r.loop.queue[1:]
		switch {
		case t.phase != phaseQueued: // it has ended meanwhile
		case t.spawn.Session != session:
			r.finish(t, t.notStarted())
		default:
			r.sendSpawn(t)
		}
	}
	if len(r.loop.queue) > 0 {
		r.wakeLoop()
	}
}

// sendSpawn orders the guardian to start a command, and begins to read its output.
func (r *Runner) sendSpawn(t *task) {
	r.interruptPause(t, "was started")
	t.number = r.loop.nextNumber()
	t.start.request.ID = t.number
	r.loop.sentTasks[t.number] = t
	r.mu.Lock()
	t.process.mayExist = true
	r.mu.Unlock()
	r.recordTask(t) // first, so that the guardian never runs a command without a record
	if a := t.output.client; a != nil {
		r.config.Keeper.Hold(inputRecord(t.number), a.input)
	}
	streams := r.streamsOf(t)
	if err := r.guardian.spawn(&t.start.request, t.output, r.cgroupOf(t), streams...); err != nil {
		r.finish(t, t.initFailed(err.Error()))
		return
	}
	t.phase = phaseSent
	t.start.dropRequest()
	t.output.closeWriteEnd()
	r.pump(t.output)
}
