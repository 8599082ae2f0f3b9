//go:build linux

package guardian

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/logstore"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// workWithin bounds how long Close waits for work that hangs in a file system.
const workWithin = 5 * time.Second

// follow adopts g as the current guardian.
func (r *Runner) follow(g *guardian) {
	r.mu.Lock()
	r.guardian = g
	r.mu.Unlock()
	r.loop.told, r.loop.heard = sup.Session{}, time.Now()
	r.work.Go(func() { g.follow(r.reportGate.RLocker()) })
}

// onDeath handles the guardian's exit. Its descendants are killed before anything is reported (A6).
func (r *Runner) onDeath() {
	r.mu.Lock()
	g := r.guardian
	r.guardian = nil
	r.mu.Unlock()
	r.loop.busy = true
	if time.Since(g.since) >= relaunchResetAfter {
		r.loop.tries = 0
	}
	if !r.loop.leaving {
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
	r.loop.busy = false
	if r.loop.leaving {
		return
	}
	r.loseProbes()
	r.loseGuests()
	r.sink(agent.GuardianLost{}) // first, so that the exits below do not count as crashes (A6, S16)
	for _, c := range r.known() {
		r.finish(c, because("guardian lost", c.ended(sup.ExitError, "guardian lost")))
	}
	r.loop.relaunch.Reset(r.relaunchIn())
}

// known returns the tasks sent to the guardian, oldest first.
func (r *Runner) known() []*task {
	return slices.SortedFunc(maps.Values(r.loop.numbers), func(a, b *task) int { return cmp.Compare(a.number, b.number) })
}

// relaunchIn returns the delay before the next attempt to start a guardian.
func (r *Runner) relaunchIn() time.Duration {
	tries := r.loop.tries
	r.loop.tries++
	if tries == 0 {
		return 0
	}
	return min(relaunchMinDelay<<min(tries-1, 16), relaunchMaxDelay)
}

func (r *Runner) launch() {
	r.loop.busy = true
	r.work.Go(func() {
		g, err := launch(r.config, r.timer, r.cgroups, r.record)
		r.loop.launched <- launchResult{g, err}
	})
}

func (r *Runner) onLaunched(result launchResult) {
	r.loop.busy = false
	if result.err != nil {
		wait := r.relaunchIn()
		r.config.Logger.Error("cannot restart guardian", "error", result.err, "retry_in", wait)
		r.loop.relaunch.Reset(wait)
		return
	}
	r.config.Logger.Info("guardian restarted", "pid", result.guardian.process.Pid)
	r.follow(result.guardian)
}

// beginClose tells the guardian to exit and reports whether it and its descendants are gone.
func (r *Runner) beginClose() (gone bool) {
	r.loop.relaunch.Stop()
	if r.guardian != nil && !r.loop.leaving {
		r.loop.leaving = true
		_ = r.guardian.conn.CloseWrite() // EOF makes it exit; remaining reports are still read
		r.loop.closeTimer.Reset(closeWithin)
	}
	return r.guardian == nil && !r.loop.busy
}

// leave releases the runner's resources after the event loop ends.
func (r *Runner) leave() {
	for _, c := range r.allTasks() {
		r.finish(c, c.killedBy(leaseOver))
	}
	r.loseProbes()
	close(r.quit)
	r.alarm.Stop()
	r.loop.closeTimer.Stop()
	worked := make(chan struct{})
	go func() {
		r.work.Wait()
		r.cgroups.Close()
		logstore.Wait(r.logs) // all producers have stopped
		close(worked)
	}()
	select {
	case <-worked:
	case <-time.After(workWithin):
		r.config.Logger.Error("abandoning blocked file system operations at shutdown")
	}
	unix.Close(r.timer)
	r.record.Remove()
	r.config.Lock.Release()
}
