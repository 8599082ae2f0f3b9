//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// pausePoll is how often Pause checks whether the commands are frozen.
const pausePoll = time.Millisecond

// Pause freezes the commands that have any of the volumes, calls work, and thaws them. It returns nil only if
// none of their processes has run while work did. A start, stop, exit or exec of such a command, a restart in
// place and the end of limit (ErrPauseTooLong) each end the pause at once, and cancel the context of work.
func (r *Runner) Pause(ctx context.Context, volumes []sup.Key, limit time.Duration, work func(context.Context) error) error {
	commands := r.Snapshot()
	until := boottime.Now() + int64(limit)
	ctx, stop := context.WithTimeoutCause(ctx, limit, ErrPauseTooLong)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p, err := &pause{volumes: volumes, cancel: cancel}, errGuardianLost
	r.inLoop(func() { err = r.beginPause(p, commands) }) // if the runner has closed, err stays errGuardianLost
	if err != nil {
		return err
	}
	// Wait for the probes and guests that are entering a container, because a fork into a frozen cgroup
	// would block this process.
	r.awaitPaused(ctx, p, func(t *task) bool { return t.process.entering.Load() == 0 })
	r.inLoop(func() { r.freezePaused(p, until) })
	r.awaitPaused(ctx, p, func(t *task) bool { return t.cgroup.Stopped() })
	if ctx.Err() == nil {
		err = work(ctx)
	}
	stayedFrozen := false
	r.inLoop(func() {
		if r.loop.pause == p {
			stayedFrozen = !slices.ContainsFunc(p.tasks, func(t *task) bool { return !t.cgroup.Stopped() })
			r.endPause(nil)
		}
	})
	switch cause := context.Cause(ctx); {
	case cause != nil:
		return cause
	case boottime.Now() >= until:
		return ErrPauseTooLong
	case !stayedFrozen:
		return errors.New("a lapse of the node's lease, or another program, has thawed a child's cgroup")
	}
	return err
}

// beginPause checks that the commands with the volumes can be paused, and interrupts their probes.
func (r *Runner) beginPause(p *pause, commands []CommandSnapshot) error {
	switch {
	case !r.guardianTakesOrders():
		return errGuardianLost
	case r.loop.freezing || r.loop.pause != nil:
		return errors.New("the node is restarting or busy with another backup")
	}
	for _, t := range r.sentTasks() {
		escaped := func(s CommandSnapshot) bool { return s.Key == t.spawn.Key && s.Escaped > 0 }
		switch k := t.spawn.Key; {
		case !p.covers(t):
			continue
		case t.phase != phaseRunning || t.starting() || t.isEnding():
			return fmt.Errorf("%s is starting or stopping", k)
		case t.cgroup == nil:
			return fmt.Errorf("%s has no cgroup of its own; delegate a cgroup v2 to supnode (systemd: Delegate=yes) or set exec.cgroup, "+
				"then restart the child, or use the method postgres, command or live", k)
		case slices.ContainsFunc(commands, escaped):
			return fmt.Errorf("a process of %s has left its cgroup; use the method postgres, command or live", k)
		}
		p.tasks = append(p.tasks, t)
	}
	r.loop.pause = p
	for _, t := range p.tasks {
		for _, schedule := range t.probes.active() {
			if schedule.underway {
				schedule.interrupt(boottime.Now())
				r.cancelProbe(schedule.probe)
			}
		}
	}
	return nil
}

// awaitPaused waits until all tasks of a pause meet a condition, or ctx is done.
func (r *Runner) awaitPaused(ctx context.Context, p *pause, met func(*task) bool) {
	for _, t := range p.tasks {
		for ctx.Err() == nil && !met(t) {
			time.Sleep(pausePoll)
		}
	}
}

// freezePaused has the guardian freeze the cgroups of a pause. The guardian thaws them at the instant
// until, even if this process hangs.
// It does nothing if the pause has ended, the guardian is lost, or a program is still entering a
// container, which means that the wait for it was cancelled.
func (r *Runner) freezePaused(p *pause, until agent.Instant) {
	if r.loop.pause != p || r.guardian == nil || slices.ContainsFunc(p.tasks, func(t *task) bool { return t.process.entering.Load() > 0 }) {
		return
	}
	for _, t := range p.tasks {
		r.send(wire.Order{FreezeUntil: until}, t.cgroup.FD())
	}
}
