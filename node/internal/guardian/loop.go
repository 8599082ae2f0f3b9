//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// run is the runner's event loop. It owns the tasks and the guardian.
func (r *Runner) run() {
	defer close(r.done)
	defer r.releaseAll()
	ping := time.NewTicker(r.config.ping)
	defer ping.Stop()
	for {
		var reports chan wire.Report // nil, and so never ready, while there is no guardian
		if r.guardian != nil {
			reports = r.guardian.reports
		}
		select {
		case <-r.wake: // handleRequests does the work
		case call := <-r.loop.calls:
			call()
		case p := <-r.loop.prepared:
			r.onPrepared(p)
		case msg, alive := <-reports:
			if alive {
				r.loop.lastHeard = time.Now()
				r.onReport(msg)
			} else {
				r.onGuardianExit()
			}
		case <-r.loop.swept: // the processes of a lost guardian are dead
			r.onSwept()
		case result := <-r.loop.launched:
			r.onLaunched(result)
		case <-r.loop.relaunch.C:
			r.relaunch()
		case <-ping.C:
			r.ping()
		case <-r.loop.closeTimer.C: // the guardian has not exited in time
			if r.guardian != nil {
				r.guardian.kill()
			}
		}
		if r.handleRequests() {
			return
		}
	}
}

// handleRequests handles pending requests and reports whether the runner has shut down.
func (r *Runner) handleRequests() (ended bool) {
	r.mu.Lock()
	touched, lapsed, closing := r.touched, r.lapsed, r.closing
	r.touched, r.lapsed = nil, sup.Session{}
	var unprepared []*task
	if !r.loop.freezing {
		unprepared, r.unprepared = r.unprepared, nil
	}
	r.mu.Unlock()
	if !lapsed.IsZero() {
		r.sink(agent.GuardianLapsed{Session: lapsed})
	}
	if closing {
		return r.beginClose()
	}
	for _, t := range unprepared {
		r.prepare(t)
	}
	for _, t := range touched {
		r.applyRequests(t)
	}
	r.dispatch()
	return false
}
