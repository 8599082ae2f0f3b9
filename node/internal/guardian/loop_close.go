//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	"golang.org/x/sys/unix"
)

// closeWithin is how long a guardian may take to shut down before it is killed.
const closeWithin = 2 * time.Second

// workWithin bounds how long Close waits for work that hangs in a file system.
const workWithin = 5 * time.Second

// beginClose tells the guardian to exit and reports whether it and its descendants are gone.
func (r *Runner) beginClose() (gone bool) {
	r.loop.relaunch.Stop()
	if r.guardianTakesOrders() {
		r.loop.guardianExiting = true
		_ = r.guardian.conn.CloseWrite() // EOF makes it exit; remaining reports are still read
		r.loop.closeTimer.Reset(closeWithin)
	}
	return r.guardian == nil && !r.loop.replacingGuardian
}

// releaseAll releases the runner's resources after the event loop ends.
func (r *Runner) releaseAll() {
	for _, t := range r.allTasks() {
		r.finish(t, t.killedBy(leaseOver))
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
