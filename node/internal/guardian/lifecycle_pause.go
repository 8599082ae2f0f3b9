//go:build linux

package guardian

import (
	"fmt"

	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

// interruptPause ends the pause if it covers a task that is about to change. change describes the event
// for the error, such as "has exited".
func (r *Runner) interruptPause(t *task, change string) {
	if r.loop.pause.covers(t) {
		r.endPause(fmt.Errorf("%s %s during the pause", t.spawn.Key, change))
	}
}

// endPause thaws the commands of the current pause, if any. A cause makes the pause fail.
func (r *Runner) endPause(cause error) {
	p := r.loop.pause
	if p == nil {
		return
	}
	r.loop.pause = nil
	if cause != nil {
		p.cancel(cause)
	}
	if r.guardianTakesOrders() {
		r.send(wire.Order{Thaw: true})
	}
	for _, t := range p.tasks {
		// Thaw the cgroup without waiting for the guardian, because the caller may start a program in it
		// at once.
		_ = cgroup.SetFrozen(t.cgroup.FD(), false)
		r.resetWatchdog(t)
		r.revisit(t) // its probes may be due
	}
}
