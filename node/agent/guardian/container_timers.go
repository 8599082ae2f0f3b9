//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// Podman runs before and after a container's program, and waits for its storage while a pull unpacks a
// layer. The timeouts of a child measure only the program.

const (
	// launchPoll is how often a stop looks for the program of a container that is starting.
	launchPoll = 20 * time.Millisecond
	// podmanPoll is how often awaitPodman looks again.
	podmanPoll = 250 * time.Millisecond
)

// awaitPodman reports whether the task is a container that Podman is creating or removing, and whose
// timers therefore do not apply. It kills a Podman that takes too long.
func (r *Runner) awaitPodman(c *task, stop bool) bool {
	if !c.isContainer() || c.forced != "" || !c.launching() && containerInit(c.pid) != 0 {
		c.podmanBy = 0
		return false
	}
	c.asked = c.asked || stop
	now := boottime.Now()
	if c.podmanBy == 0 {
		c.podmanBy = now + int64(podman.ContainerTimeout)
	}
	if now < c.podmanBy {
		r.wakeAt(c, &c.late, now+int64(podmanPoll))
		return true
	}
	c.forced = "podman did not remove the container within " + podman.ContainerTimeout.String()
	if c.launching() {
		c.forced = "podman did not start the container within " + podman.ContainerTimeout.String()
	}
	if !c.asked {
		c.hung, c.hungCause = c.forced, c.forced
	}
	r.signal(c, unix.SIGKILL, false)
	return true
}

// restartTimers lets the timeouts of a container begin when its program has started.
func (r *Runner) restartTimers(c *task) {
	now := boottime.Now()
	c.began = time.Now()
	if c.slow != nil {
		c.slow.Stop()
		r.startInitTimer(c, now+min(c.spawn.InitTimeout, int64(wire.MaxNotifyTimeout)))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c.tooSlow = false
	if c.stop && c.stopIn > 0 {
		c.stopBy = now + c.stopIn
	}
}
