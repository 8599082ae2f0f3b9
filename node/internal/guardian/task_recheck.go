//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// recoveryInterval is the least time between two recoveries of a command. It bounds the Raft log entries
// that a flapping command causes, without ever delaying the moment at which it stops getting traffic.
const recoveryInterval = 10 * time.Second

// recheck repeats the readiness probe of a running command.
type recheck struct {
	*probeSchedule
	unready    bool
	mayRecover agent.Instant // the earliest time at which the command may count as ready again
}

// newRecheck returns nil unless ready asks for rechecks.
func newRecheck(ready *sup.Ready, now agent.Instant) *recheck {
	if ready == nil || ready.Recheck == 0 {
		return nil
	}
	return &recheck{probeSchedule: newProbeSchedule(sup.Liveness{
		Command: ready.Command, TCP: ready.TCP, HTTP: ready.HTTP, Headers: ready.Headers,
		Interval: ready.Recheck, InitialDelay: ready.Recheck, Timeout: ready.Timeout, Failures: max(ready.Failures, 1),
	}, now)}
}

// change reports whether the probes have changed the command's readiness, and why it is now
// unready. v may be nil.
func (v *recheck) change(now agent.Instant) (why string, changed bool) {
	switch {
	case v == nil:
	case !v.unready && v.failed >= v.spec.Failures:
		v.unready = true
		return v.why, true
	case v.unready && v.failed == 0 && now >= v.mayRecover:
		v.unready, v.mayRecover = false, now+int64(recoveryInterval)
		return "", true
	}
	return "", false
}
