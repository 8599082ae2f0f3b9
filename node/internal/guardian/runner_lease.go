//go:build linux

package guardian

import (
	"context"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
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
	isNewSession := l.Session != r.session
	hasEnded := l.Session.Less(r.session) || !isNewSession && r.fencedAt != 0
	if r.closing || hasEnded {
		return
	}
	r.deadline, r.fenceBudget = l.Deadline, l.Fence
	// Set the timer before the session, or the previous session's expiry would end this one.
	// pending reports whether the timer had yet to fire.
	pending, err := boottime.SetTimer(r.timer, l.Deadline)
	if isNewSession {
		r.session, r.fencedAt, r.groupsKilled = l.Session, 0, false
		r.cancelLeased()
		r.leased, r.cancelLeased = context.WithCancel(context.Background())
		r.wakeLoop()
	}
	hadFired := !pending && !isNewSession
	if err != nil || hadFired {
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

// lapse ends the session after the guardian's timer has fired, and makes the event loop tell the agent. It
// requires r.mu.
func (r *Runner) lapse() {
	if r.fencedAt == 0 {
		r.lapsed = r.session
	}
	r.endSession()
	r.wakeLoop()
}

// endSession ends the session by firing the guardian's timer immediately. It requires r.mu.
func (r *Runner) endSession() {
	if r.fencedAt == 0 {
		r.fencedAt = boottime.Now()
	}
	r.cancelLeased()
	if _, err := boottime.SetTimer(r.timer, 0); err != nil {
		r.config.Logger.Error("cannot fire the guardian's timer", "error", err)
	}
	r.setAlarm()
}

// The second fence backs up the guardian in two steps. The runner first kills the commands' process
// groups. If exits are still unconfirmed after half of the lease's Grace, it kills the guardian
// and sweeps up its descendants, unless it can verify the fence.

// setAlarm schedules the next check of the second fence, about once per lease period.
func (r *Runner) setAlarm() {
	if at := r.secondFenceAt(); !r.groupsKilled && (r.alarmAt == 0 || at < r.alarmAt) {
		r.alarmAt = at
		r.alarm.Set(at)
	}
}

// secondFenceAt returns when supnode kills commands whose exit the guardian has not confirmed: half
// the fence budget after the lease expires (A3).
func (r *Runner) secondFenceAt() agent.Instant {
	end := r.deadline
	if r.fencedAt != 0 {
		end = min(end, r.fencedAt)
	}
	return end + r.fenceBudget/2
}

// watchFence is the second fence. It has its own goroutine, which waits for nothing but its alarm.
func (r *Runner) watchFence() {
	for r.alarm.Wait() {
		r.mu.Lock()
		r.checkFence()
		r.mu.Unlock()
	}
}

// checkFence takes the next step of the second fence, if one is due. It requires r.mu.
func (r *Runner) checkFence() {
	if at := r.secondFenceAt(); !r.groupsKilled && boottime.Now() < at {
		r.alarmAt = at
		r.alarm.Set(at)
		return
	}
	unconfirmed := 0
	for _, t := range r.tasks {
		if t.process.mayExist && !t.spawn.Keep {
			unconfirmed++
		}
	}
	switch {
	case unconfirmed == 0 || r.guardian == nil:
		r.alarmAt, r.groupsKilled = 0, false
	case !r.groupsKilled:
		// If supnode itself was suspended, the guardian's reports may only be unread. Leave time to read
		// them before the second step.
		r.groupsKilled = true
		r.killGroups()
		now := boottime.Now()
		r.alarmAt = now + max(agent.Lease{Deadline: r.deadline, Fence: r.fenceBudget}.Grace(now)/2, int64(minGrace))
		r.alarm.Set(r.alarmAt)
	case r.verifyFence():
		r.config.Logger.Warn("the commands were killed in time; the node registers again once its guardian has confirmed that")
		r.alarmAt, r.groupsKilled = 0, false
	default:
		r.config.Logger.Error("guardian missed the fence deadline; killing it", "commands", unconfirmed)
		r.alarmAt, r.groupsKilled = 0, false
		r.guardian.kill()
	}
}

// VerifyFence reports whether the kernel shows that no process of a fenced command can run any more, although
// the guardian may not have confirmed that (A3).
func (r *Runner) VerifyFence() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.verifyFence()
}

// verifyFence requires r.mu.
func (r *Runner) verifyFence() bool {
	g := r.guardian
	if g == nil { // its descendants have other parents now
		return false
	}
	for _, t := range r.tasks {
		mayBeForked := t.process.mayExist && t.process.pid == 0
		hasGuests := t.process.guests.Load() > 0 // those in a container do not descend from the guardian
		if !t.spawn.Keep && (mayBeForked || hasGuests) {
			return false
		}
	}
	isKept := func(root int) bool {
		pid := r.guardianPIDOf(root)
		t := r.byPID[pid]
		if t == nil {
			t = r.byMark[mark.ReadCommand(root, g.lockLimit)&^mark.Probe]
		}
		return t != nil && t.spawn.Keep || r.keptGuests[pid]
	}
	if !proc.AllKilled(g.process.Pid, isKept) {
		return false
	}
	s, found := proc.ReadStat(g.process.Pid) // a guardian that has exited has no children either
	return found && !s.Exiting()
}

// killGroups kills process groups without the guardian. A PID is safe to use while it is still the
// guardian's child.
func (r *Runner) killGroups() {
	if r.config.Isolation != Group {
		return // the PIDs belong to another namespace, which dies with the guardian
	}
	for _, t := range r.tasks {
		if t.spawn.Keep {
			continue
		}
		for _, pid := range []int{t.process.pid, t.probes.pid} {
			if s, alive := proc.ReadStat(pid); pid != 0 && alive && s.Parent == r.guardian.process.Pid {
				_ = unix.Kill(-pid, unix.SIGKILL)
			}
		}
	}
	for _, orphan := range proc.MainThreadChildren(r.guardian.process.Pid) { // a stop may be waiting for it
		if t := r.byPID[proc.Group(orphan)]; t != nil && !t.spawn.Keep {
			_ = unix.Kill(-t.process.pid, unix.SIGKILL)
		}
	}
}

// hasLease reports whether a running task is covered by a lease. A keep command passes from one
// session to the next.
func (r *Runner) hasLease(t *task) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fencedAt == 0 && (t.spawn.Keep || t.spawn.Session == r.session)
}

// isLiveSession reports whether s is the current session and has not been fenced.
func (r *Runner) isLiveSession(s sup.Session) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return s == r.session && r.fencedAt == 0
}

// probeContext returns the context of a task's probes, which ends when the task is fenced.
func (r *Runner) probeContext(t *task) context.Context {
	if t.spawn.Keep {
		return context.Background()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leased
}
