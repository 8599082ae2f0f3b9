//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

// Podman runs before and after a container's program, and waits for its storage while a pull unpacks a
// layer. The timeouts of a child measure only the program.

// podmanPoll is how often awaitPodman looks again.
const podmanPoll = 250 * time.Millisecond

// awaitPodman reports whether the task is a container that Podman is creating or removing, and whose
// timers therefore do not apply. It kills a Podman that takes too long.
func (r *Runner) awaitPodman(t *task, stopRequested bool) bool {
	if t.kill.sent() || !t.isInPodman() {
		t.process.podmanBy = 0
		return false
	}
	if stopRequested {
		t.stop.begun = true
	}
	now := boottime.Now()
	if t.process.podmanBy == 0 { // the wait for Podman begins now
		t.process.podmanBy = now + int64(podman.ContainerTimeout)
	}
	if now < t.process.podmanBy {
		r.wakeAt(t, &t.stop.timer, now+int64(podmanPoll))
		return true
	}
	detail := "podman did not remove the container within " + podman.ContainerTimeout.String()
	if t.launching() {
		detail = "podman did not start the container within " + podman.ContainerTimeout.String()
	}
	if !t.stop.begun {
		t.kill.recordFailure(detail, detail)
	}
	r.killGroup(t, detail)
	return true
}

// isInPodman reports whether the task is a container whose program has yet to start or has exited.
func (t *task) isInPodman() bool {
	return t.isContainer() && (t.launching() || containerInit(t.process.pid) == 0)
}

// restartTimers lets the timeouts of a container begin when its program has started.
func (r *Runner) restartTimers(t *task) {
	now := boottime.Now()
	t.process.startedAt = time.Now()
	if t.start.timer != nil {
		t.start.timer.Stop()
		r.startInitTimer(t, now+min(t.spawn.InitTimeout, int64(wire.MaxNotifyTimeout)))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t.start.timedOut = false
	t.stop.restartTimeout(now)
}

// onContainerLaunched begins the readiness check of a container that podman has started.
func (r *Runner) onContainerLaunched(t *task) {
	t.readiness.launching = false
	r.removeLaunchFiles(t.spawn)
	r.restartTimers(t)
	const launched = true
	why := r.networkFailure(t, launched)
	if err := r.openMappedPort(t); err != nil {
		why = err.Error()
	}
	if why != "" {
		t.kill.recordFailure(why, why)
		r.killGroup(t, why)
	}
	switch {
	case !t.starting() || t.kill.sent():
	case t.program.readyCondition(t.spawn) == nil:
		r.markReady(t)
	default:
		r.awaitReady(t)
		r.recordTask(t)
	}
}
