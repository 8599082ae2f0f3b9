//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
)

const (
	// pingInterval is how often the guardian is pinged.
	pingInterval = 5 * time.Second
	// maxMissedPings counts pings rather than time, so that a paused supnode does not blame its
	// guardian.
	maxMissedPings = 3
)

// ping kills a guardian that has stopped answering, since crashes would go unnoticed and stops
// would never finish. While a spawn is pending, init_timeout applies instead: exec can be slow.
func (r *Runner) ping() {
	l := &r.loop
	switch {
	case r.guardian == nil || l.leaving || l.freezing || l.spawnPending():
		l.unanswered = 0
		return
	case l.heard.After(l.asked) || len(r.guardian.reports) > 0:
		l.unanswered = 0
	default:
		l.unanswered++
	}
	if l.unanswered == maxMissedPings {
		r.config.Logger.Error("killing unresponsive guardian", "pid", r.guardian.process.Pid, "silent", time.Since(l.heard))
		r.guardian.kill()
		return
	}
	l.asked = time.Now()
	r.send(wire.Order{Ping: true}, -1)
}

// spawnPending reports whether the guardian was told to start a command and has not answered.
func (l *loop) spawnPending() bool {
	for _, c := range l.numbers {
		if c.phase == sent {
			return true
		}
	}
	return false
}
