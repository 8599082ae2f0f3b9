//go:build linux

package guardian

import (
	"github.com/supnode/supnode/node/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// A fence spares commands with on_disconnect: keep and their probes (K11). A process is spared only
// if it is positively identified as theirs, so a command cannot escape the fence by losing its mark.

// fence starts killing everything that must not outlive the lease.
func (w *reaper) fence() {
	for _, c := range w.commands {
		if !c.keep && c.state != gone {
			w.purge()
			return
		}
	}
	if len(w.leaders) == 0 { // otherwise unmarked orphans can only belong to keep commands
		w.purge()
	}
}

// spares reports whether a purge leaves a child of the guardian alone.
func (w *reaper) spares(root int) bool {
	if !w.sparing {
		return false
	}
	c := w.rootOwner(root)
	return c != nil && c.keep && c.state == running
}

// leases reports whether a running task is covered by a lease. A keep command passes from one
// session to the next.
func (r *Runner) leases(c *task) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fenced == 0 && (c.spawn.Keep || c.spawn.Session == r.session)
}

// notStarted is the exit of a task whose lease expired before it could start. That of a keep
// command reaches the cluster, and must not look like a failed start.
func (c *task) notStarted() agent.Ended {
	if c.spawn.Keep {
		return c.ended(sup.ExitNodeDown, leaseOver)
	}
	return c.ended(sup.ExitKilled, leaseOver)
}
