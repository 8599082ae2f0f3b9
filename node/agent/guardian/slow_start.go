//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	sup "github.com/supnode/supnode/supervisor"
)

// awaitedPort returns the port of a starting command's route if the start waits only for that, or else 0.
func (c *task) awaitedPort() int {
	if c.spawn.Route == nil {
		return 0
	}
	return c.program.ownPort(c.readiness.spec.TCP, "")
}

// startLimit returns the limit of the condition that a start now waits for; see fsm.StartLimits.
func (c *task) startLimit() int64 {
	if c.awaitedPort() != 0 {
		return max(c.spawn.InitTimeout, c.spawn.Route.ListenTimeout)
	}
	return c.spawn.InitTimeout
}

// startDeadline returns when that limit ends, or the extension that the command has asked for.
func (c *task) startDeadline() agent.Instant {
	return max(c.slowAt+(c.startLimit()-c.spawn.InitTimeout), c.notify.initBy)
}

// reportSlowStart tells the cluster, once per interval, what a starting command waits for.
func (r *Runner) reportSlowStart(c *task) {
	interval := time.Duration(c.spawn.ReportInterval)
	if interval == 0 || !c.starting() || c.asked || c.forced != "" {
		return
	}
	now, ran := boottime.Now(), time.Since(c.began)
	if due := ran.Truncate(interval); due > c.reported {
		c.reported = due
		progress := fsm.StartProgress{Elapsed: sup.Of(due), Left: sup.Duration(max(c.startDeadline()-now, 0)), Port: c.awaitedPort()}
		if c.schedule != nil {
			progress.LastProbe = fsm.KeptText(c.schedule.why)
		}
		r.sink(agent.Rechecked{Key: c.spawn.Key, Inc: c.spawn.Inc, Start: &progress})
	}
	r.wakeAt(c, &c.reportTimer, now+int64(c.reported+interval-ran))
}
