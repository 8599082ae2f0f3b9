//go:build linux

package guardian

import (
	"context"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// If the guardian dies, nothing fences its commands any more. The runner kills them all, only then
// reports their exits, and starts another guardian (A6).

const (
	// The delay before restarting a guardian doubles from relaunchMinDelay to relaunchMaxDelay.
	relaunchMinDelay = 100 * time.Millisecond
	relaunchMaxDelay = 5 * time.Second
	// A guardian that ran for relaunchResetAfter is restarted immediately.
	relaunchResetAfter = 10 * time.Second
)

// adoptGuardian adopts g as the current guardian.
func (r *Runner) adoptGuardian(g *guardian) {
	r.mu.Lock()
	r.guardian = g
	r.mu.Unlock()
	r.loop.sentSession, r.loop.lastHeard = sup.Session{}, time.Now()
	r.recordGuardian(g)
	r.work.Go(func() { g.follow(r.reportGate.RLocker()) })
}

// onGuardianExit handles the guardian's exit. Its descendants are killed before anything is reported (A6).
func (r *Runner) onGuardianExit() {
	r.mu.Lock()
	g := r.guardian
	r.guardian = nil
	r.mu.Unlock()
	r.loop.replacingGuardian = true
	if time.Since(g.since) >= relaunchResetAfter {
		r.loop.relaunches = 0
	}
	if !r.loop.guardianExiting {
		r.config.Logger.Warn("guardian exited unexpectedly; killing its commands", "pid", g.process.Pid)
	}
	r.work.Go(func() {
		r.cgroups.KillAll(r.quit)
		for { // giving up would let a command run beside its replacement
			ctx, cancel := context.WithTimeout(context.Background(), leftoverTimeout)
			_, err := KillLeftovers(ctx, r.config.NodeID)
			cancel()
			if err == nil {
				break
			}
			r.config.Logger.Error("cannot kill leftover processes; retrying", "error", err)
		}
		g.cgroup.End(r.quit)
		r.loop.swept <- struct{}{}
	})
}

// onSwept reports the loss of a guardian once all its descendants are dead.
func (r *Runner) onSwept() {
	r.loop.replacingGuardian = false
	if r.loop.guardianExiting {
		return
	}
	clear(r.loop.strays)
	r.loseProbes()
	r.loseGuests()
	r.sink(agent.GuardianLost{}) // first, so that the exits below do not count as crashes (A6, S16)
	for _, t := range r.sentTasks() {
		r.finish(t, withCause("guardian lost", t.ended(sup.ExitError, "guardian lost")))
	}
	r.loop.relaunch.Reset(r.relaunchIn())
}

// relaunchIn returns the delay before the next attempt to start a guardian.
func (r *Runner) relaunchIn() time.Duration {
	tries := r.loop.relaunches
	r.loop.relaunches++
	if tries == 0 {
		return 0
	}
	return min(relaunchMinDelay<<min(tries-1, 16), relaunchMaxDelay)
}

// relaunch starts a new guardian in the background. onLaunched receives the result.
func (r *Runner) relaunch() {
	r.loop.replacingGuardian = true
	r.work.Go(func() {
		g, err := launch(r.config, r.timer, r.cgroups, r.record)
		r.loop.launched <- launchResult{g, err}
	})
}

func (r *Runner) onLaunched(result launchResult) {
	r.loop.replacingGuardian = false
	if result.err != nil {
		wait := r.relaunchIn()
		r.config.Logger.Error("cannot restart guardian", "error", result.err, "retry_in", wait)
		r.loop.relaunch.Reset(wait)
		return
	}
	r.config.Logger.Info("guardian restarted", "pid", result.guardian.process.Pid)
	r.adoptGuardian(result.guardian)
}
