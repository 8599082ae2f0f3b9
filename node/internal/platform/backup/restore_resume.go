package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/platform/volumes"
	sup "github.com/supnode/supnode/supervisor"
)

// A restore records the children before it stops them, and binds all its volumes in one command. Whenever it is
// interrupted, the leader therefore only has to start the recorded children.

// recordStopped adds and removes children in the record. The caller holds Service.switching.
func (l leader) recordStopped(ctx context.Context, add, remove []sup.Key) error {
	var was []sup.Key
	var supported bool
	l.server.View(func(s *fsm.State) {
		was, supported = s.Backup(fsm.RestoreBackup).Stopped, feature.SafeRestores.In(s.Version())
	})
	rec := fsm.BackupRecord{Key: fsm.RestoreBackup}
	for _, k := range slices.Concat(was, add) {
		if !slices.Contains(remove, k) && !slices.Contains(rec.Stopped, k) {
			rec.Stopped = append(rec.Stopped, k)
		}
	}
	if !supported || slices.Equal(was, rec.Stopped) {
		return nil
	}
	return l.record(ctx, rec)
}

// startCommand returns the command that undoes the stop of a child, or nil if it is not stopped or about to be.
func startCommand(s *fsm.State, k sup.Key) *fsm.Command {
	c := s.Child(k)
	if c == nil {
		return nil
	}
	stopped := c.Halted || c.Why == fsm.WhyHalt
	for _, q := range s.Supervisor(k.Supervisor).Queue {
		if q.StopChild != nil && q.StopChild.Key == k {
			stopped = true
		} else if q.RestartChild != nil && q.RestartChild.Key == k {
			stopped = false
		}
	}
	switch {
	case !stopped:
		return nil
	case c.Schedule != nil:
		return &fsm.Command{ControlSchedule: &fsm.ControlSchedule{Key: k, Action: sup.ScheduleResume}}
	}
	return &fsm.Command{RestartChild: &fsm.RestartChild{Key: k}}
}

// startChildren starts those of the children that are stopped, and removes them from the record. If wait is set,
// it waits for each to become ready. The caller holds Service.switching.
func (l leader) startChildren(ctx context.Context, children []sup.Key, by string, wait bool) error {
	var failures []error
	for _, k := range children {
		var start *fsm.Command
		var err error
		refresh := func(s *fsm.State) { start = startCommand(s, k) }
		l.server.View(refresh)
		if start != nil {
			err = l.execute(ctx, by, !wait, *start)
			l.server.View(refresh)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s has not started: %s", k, volumes.FailureOf(err).Cause))
		}
		p, _ := errors.AsType[*sup.Problem](err)
		stoppedAgain := p != nil && p.Code == sup.CodeNotRunning // by an operator
		if start == nil || stoppedAgain {
			_ = l.recordStopped(ctx, nil, []sup.Key{k}) // otherwise finishRestores does it
		}
	}
	return errors.Join(failures...)
}

// finishRestores starts the children that a restore has left stopped, until ctx is done.
func (l leader) finishRestores(ctx context.Context) {
	for delay := scheduleInterval; poll.Next(ctx, scheduleInterval); {
		if err := l.finishRestore(ctx); err != nil {
			if delay == scheduleInterval {
				l.log.Warn("cannot start a child after a restore", "error", err)
			}
			delay = min(2*delay, minRetry)
			poll.Sleep(ctx, delay-scheduleInterval)
		} else {
			delay = scheduleInterval
		}
	}
}

func (l leader) finishRestore(ctx context.Context) error {
	l.switching.Lock()
	defer l.switching.Unlock()
	var stopped []sup.Key
	read := func(s *fsm.State) { stopped = s.Backup(fsm.RestoreBackup).Stopped }
	l.server.View(read)
	if len(stopped) == 0 || l.isHeld() {
		return nil
	}
	if err := l.server.Barrier(ctx); err != nil { // a stop may have been proposed but not yet applied
		return err
	}
	l.server.View(read)
	return l.startChildren(ctx, stopped, "", false)
}
