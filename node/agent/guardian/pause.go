//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// pausePoll is how often Pause checks whether the commands have stopped.
const pausePoll = time.Millisecond

// A pause keeps the commands that have some volumes from running. The event loop owns it.
type pause struct {
	volumes []sup.Key
	tasks   []*task
	cancel  context.CancelCauseFunc
}

// covers reports whether a task has one of the volumes. p may be nil.
func (p *pause) covers(c *task) bool {
	return p != nil && slices.ContainsFunc(c.namedVolumes(), func(k sup.Key) bool { return slices.Contains(p.volumes, k) })
}

func (c *task) namedVolumes() []sup.Key {
	return fsm.VolumesOf(c.spawn.Key.Supervisor, &sup.ChildSpec{Behavior: sup.ExecBehavior, Args: c.spawn.Args})
}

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
	if r.inLoop(func() { err = r.beginPause(p, commands) }); err != nil {
		return err
	}
	// A fork into a frozen cgroup would block this process.
	r.awaitPaused(ctx, p, func(c *task) bool { return c.entering.Load() == 0 })
	r.inLoop(func() { r.freezePaused(p, until) })
	r.awaitPaused(ctx, p, func(c *task) bool { return c.cgroup.Stopped() })
	if ctx.Err() == nil {
		err = work(ctx)
	}
	held := false
	r.inLoop(func() {
		if r.loop.pause == p {
			held = !slices.ContainsFunc(p.tasks, func(c *task) bool { return !c.cgroup.Stopped() })
			r.endPause(nil)
		}
	})
	switch cause := context.Cause(ctx); {
	case cause != nil:
		return cause
	case boottime.Now() >= until:
		return ErrPauseTooLong
	case !held:
		return errors.New("another program has thawed a child's cgroup")
	}
	return err
}

func (r *Runner) beginPause(p *pause, commands []CommandSnapshot) error {
	switch {
	case r.guardian == nil || r.loop.leaving:
		return errGuardianLost
	case r.loop.freezing || r.loop.pause != nil:
		return errors.New("the node is restarting or busy with another backup")
	case !feature.Backups.In(r.guardian.version):
		return errors.New("the node's guardian runs an earlier release; restart the node's service to replace it")
	}
	for _, c := range r.known() {
		escaped := func(s CommandSnapshot) bool { return s.Key == c.spawn.Key && s.Escaped > 0 }
		switch k := c.spawn.Key; {
		case !p.covers(c):
			continue
		case c.phase != runs || c.starting() || c.asked || c.forced != "":
			return fmt.Errorf("%s is starting or stopping", k)
		case c.cgroup == nil:
			return fmt.Errorf("%s has no cgroup of its own; delegate a cgroup v2 to supnode (systemd: Delegate=yes) or set exec.cgroup, "+
				"then restart the child, or use the method postgres, command or live", k)
		case slices.ContainsFunc(commands, escaped):
			return fmt.Errorf("a process of %s has left its cgroup; use the method postgres, command or live", k)
		}
		p.tasks = append(p.tasks, c)
	}
	r.loop.pause = p
	for _, c := range p.tasks {
		for _, v := range c.schedules() {
			if v.underway {
				v.interrupt(boottime.Now())
				r.endProbe(v.probe)
			}
		}
	}
	return nil
}

// awaitPaused waits until all tasks of a pause meet a condition, or ctx is done.
func (r *Runner) awaitPaused(ctx context.Context, p *pause, met func(*task) bool) {
	for _, c := range p.tasks {
		for ctx.Err() == nil && !met(c) {
			time.Sleep(pausePoll)
		}
	}
}

func (r *Runner) freezePaused(p *pause, until agent.Instant) {
	if r.loop.pause != p || r.guardian == nil || slices.ContainsFunc(p.tasks, func(c *task) bool { return c.entering.Load() > 0 }) {
		return // the pause has been cancelled
	}
	for _, c := range p.tasks {
		r.send(wire.Order{FreezeUntil: until}, c.cgroup.FD())
	}
}

// interruptPause ends the pause if it covers a task that is about to change.
func (r *Runner) interruptPause(c *task, change string) {
	if r.loop.pause.covers(c) {
		r.endPause(fmt.Errorf("%s %s during the pause", c.spawn.Key, change))
	}
}

// endPause thaws the commands of the current pause, if any. A cause makes the pause fail.
func (r *Runner) endPause(cause error) {
	p := r.loop.pause
	if p == nil {
		return
	}
	if r.loop.pause = nil; cause != nil {
		p.cancel(cause)
	}
	if r.guardian != nil && !r.loop.leaving {
		r.send(wire.Order{Thaw: true}, -1)
	}
	for _, c := range p.tasks {
		_ = cgroup.SetFrozen(c.cgroup.FD(), false) // the caller may start a program in it at once
		r.resetWatchdog(c)
		r.touch(c.id(), func(*task) {}) // its probes may be due
	}
}
