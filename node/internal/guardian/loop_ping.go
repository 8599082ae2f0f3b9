//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

const (
	// pingInterval is how often the guardian is pinged.
	pingInterval = 5 * time.Second
	// maxMissedPings counts pings rather than time, so that a suspended supnode does not blame its
	// guardian.
	maxMissedPings = 3
)

// ping kills a guardian that has stopped answering, since crashes would go unnoticed and stops would never
// finish. While a spawn is pending, killGuardianIfHung decides instead, because the guardian may be
// waiting for a slow execve.
func (r *Runner) ping() {
	l := &r.loop
	switch {
	case !r.guardianTakesOrders() || l.freezing || l.spawnPending():
		l.missedPings = 0
		return
	case l.lastHeard.After(l.lastPing) || len(r.guardian.reports) > 0:
		l.missedPings = 0
	default:
		l.missedPings++
	}
	if l.missedPings == maxMissedPings {
		r.config.Logger.Error("killing unresponsive guardian", "pid", r.guardian.process.Pid, "silent", time.Since(l.lastHeard))
		r.guardian.kill()
		return
	}
	l.lastPing = time.Now()
	r.send(wire.Order{Ping: true})
}

// spawnPending reports whether the guardian was told to start a command and has not answered.
func (l *loop) spawnPending() bool {
	for _, t := range l.sentTasks {
		if t.phase == phaseSent {
			return true
		}
	}
	return false
}

// killGuardianIfHung kills a guardian that has not answered a spawn within init_timeout (S14a) and is
// otherwise silent, since it could not stop commands either. This also ends the node's lease.
func (r *Runner) killGuardianIfHung(t *task) {
	if r.guardian == nil { // it is lost already
		return
	}
	silent := time.Since(r.loop.lastHeard)
	if silent < silentFor || len(r.guardian.reports) > 0 {
		t.start.timer.Reset(max(silentFor-silent, silentFor/10)) // check again later
		return
	}
	r.config.Logger.Error("killing unresponsive guardian", "pid", r.guardian.process.Pid, "silent", silent, "child", t.spawn.Key)
	r.guardian.kill()
}
