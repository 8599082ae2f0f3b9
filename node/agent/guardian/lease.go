//go:build linux

package guardian

import (
	"context"
	"time"

	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// minGrace is the least time between the two steps of the second fence.
const minGrace = 20 * time.Millisecond

// Lease sets the deadline at which the guardian kills all commands. If the timer has already fired,
// the lease has lapsed even if the guardian has not noticed: rearming the timer erased the expiry
// (A6).
func (r *Runner) Lease(l agent.Lease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	another := l.Session != r.session
	if r.closing || l.Session.Less(r.session) || !another && r.fenced != 0 {
		return
	}
	r.deadline, r.fence = l.Deadline, l.Fence
	// Set the timer before the session, or the previous session's expiry would end this one.
	pending, err := boottime.SetTimer(r.timer, l.Deadline)
	if another {
		r.session, r.fenced, r.overdue = l.Session, 0, false
		r.unlease()
		r.leased, r.unlease = context.WithCancel(context.Background())
		r.wakeLoop()
	}
	if err != nil || !pending && !another {
		r.lapse()
		return
	}
	r.setAlarm()
}

// Fence immediately kills all commands except keep commands. Nothing starts until a new session has
// a lease.
func (r *Runner) Fence() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closing {
		r.endSession()
		r.wakeLoop()
	}
}

// lapse ends the session after the guardian's timer has fired.
func (r *Runner) lapse() {
	if r.fenced == 0 {
		r.lapsed = r.session
	}
	r.endSession()
	r.wakeLoop()
}

// endSession ends the session by firing the guardian's timer immediately.
func (r *Runner) endSession() {
	if r.fenced == 0 {
		r.fenced = boottime.Now()
	}
	r.unlease()
	if _, err := boottime.SetTimer(r.timer, 0); err != nil {
		r.config.Logger.Error("cannot fire the guardian's timer", "error", err)
	}
	r.setAlarm()
}

// The second fence backs up the guardian in two steps. The runner first kills the commands' process
// groups. If exits are still unconfirmed after half of the lease's Grace, it kills the guardian
// and sweeps up its descendants.

// setAlarm schedules the next check of the second fence, about once per lease period.
func (r *Runner) setAlarm() {
	if at := r.secondFenceAt(); !r.overdue && (r.alarmAt == 0 || at < r.alarmAt) {
		r.alarmAt = at
		r.alarm.Set(at)
	}
}

// secondFenceAt returns when supnode kills commands whose exit the guardian has not confirmed: half
// the fence budget after the lease expires (A3).
func (r *Runner) secondFenceAt() agent.Instant {
	end := r.deadline
	if r.fenced != 0 {
		end = min(end, r.fenced)
	}
	return end + r.fence/2
}

// watchFence is the second fence. It has its own goroutine, which waits for nothing but its alarm.
func (r *Runner) watchFence() {
	for r.alarm.Wait() {
		r.mu.Lock()
		r.checkFence()
		r.mu.Unlock()
	}
}

func (r *Runner) checkFence() {
	if at := r.secondFenceAt(); !r.overdue && boottime.Now() < at {
		r.alarmAt = at
		r.alarm.Set(at)
		return
	}
	left := 0
	for _, c := range r.tasks {
		if c.handed && !c.spawn.Keep {
			left++
		}
	}
	switch {
	case left == 0 || r.guardian == nil:
		r.alarmAt, r.overdue = 0, false
	case !r.overdue:
		// A resumed process needs time to read pending reports before it treats the guardian as
		// dead.
		r.overdue = true
		r.killGroups()
		now := boottime.Now()
		r.alarmAt = now + max(agent.Lease{Deadline: r.deadline, Fence: r.fence}.Grace(now)/2, int64(minGrace))
		r.alarm.Set(r.alarmAt)
	default:
		r.config.Logger.Error("guardian missed the fence deadline; killing it", "commands", left)
		r.alarmAt, r.overdue = 0, false
		r.guardian.kill()
	}
}

// killGroups kills process groups without the guardian. A PID is safe to use while it is still the
// guardian's child.
func (r *Runner) killGroups() {
	if r.config.Isolation != Group {
		return // the PIDs belong to another namespace, which dies with the guardian
	}
	for _, c := range r.tasks {
		if c.spawn.Keep {
			continue
		}
		for _, pid := range []int{c.pid, c.probePID} {
			if s, alive := proc.ReadStat(pid); pid != 0 && alive && s.Parent == r.guardian.process.Pid {
				_ = unix.Kill(-pid, unix.SIGKILL)
			}
		}
	}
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
	return c.killedBy(leaseOver)
}
