//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/guardian/internal/apptmp"
	"github.com/supnode/supnode/node/internal/guardian/internal/daemon"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
)

// Ordinary work on the host can break the mounts of a running command: rm -rf /tmp/* deletes its temporary directory,
// and useradd detaches its copy of /etc/passwd.

const (
	// repairInterval bounds how long such a mount stays broken.
	repairInterval = time.Second
	// socketInterval is far below the ten days after which systemd deletes a file in /tmp.
	socketInterval = time.Hour
)

// tendMounts protects the mounts of apps from the host's housekeeping until the runner quits.
func (r *Runner) tendMounts() {
	m := r.config.mounts
	if m == nil || !m.work {
		return
	}
	var seen daemon.MountStamp
	var touched time.Time
	for {
		select {
		case <-r.quit:
			return
		case <-time.After(time.Until(poll.NextTick(time.Now(), repairInterval))):
		}
		if stamp, g := daemon.StampMounts(), r.currentGuardian(); stamp != seen && g != nil && m.available() {
			seen = stamp
			r.repairMounts(g)
		}
		if time.Since(touched) >= socketInterval {
			touched = time.Now()
			if err := apptmp.TouchSockets(m.temp); err != nil {
				r.config.Logger.Warn("systemd may delete the idle sockets of apps", "error", err)
			}
		}
	}
}

// repairMounts visits the guardian's children, because each has a mount namespace of its own.
func (r *Runner) repairMounts(g *guardian) {
	for _, pid := range proc.Children(g.process.Pid) {
		t := r.rootOwner(g, pid)
		if t == nil || t.isContainer() || t.program.namesUser() {
			continue
		}
		damage := daemon.FindDamage(pid, g.process.Pid)
		if damage.IsEmpty() {
			continue
		}
		who, _, err := t.program.user(r.config, t.spawn.Key) // it also renews the copies of the databases
		if m := t.program.mounts(r.config, who); m != nil {
			err = damage.Repair(m, who.UID)
		}
		if err != nil {
			r.config.Logger.Warn("cannot restore the mounts of a command; restart it", "child", t.spawn.Key, "error", err)
		}
	}
}
