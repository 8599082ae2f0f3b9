package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/platform/volumes"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// scheduleInterval is how often the leader looks for a backup that is due.
	scheduleInterval = time.Second
	// recordTimeout bounds the commit of a result. The loss of the leadership ends it earlier.
	recordTimeout = time.Minute
)

var errNotRecorded = errors.New("cannot record the result")

// schedule runs the targets that are due, one at a time, until ctx is done.
func (l leader) schedule(ctx context.Context) {
	for delay := scheduleInterval; poll.Next(ctx, scheduleInterval); {
		_, due := l.nextDue()
		if due == nil {
			delay = scheduleInterval
			continue
		}
		name := due.targets[0].name()
		err := l.queue.run(ctx, newBackupTask(name), func(ctx context.Context) error { // perform records and logs a failure
			if err := l.server.CatchUp(ctx); err != nil {
				return err
			}
			if r, b := l.nextDue(); b != nil && b.targets[0].name() == name { // a manual run may have come first
				return l.perform(ctx, r, *b)
			}
			return nil
		})
		if errors.Is(err, errNotRecorded) { // the target is still due, and each attempt may pause a database
			delay = min(max(2*delay, minRetry), maxRetry)
			poll.Sleep(ctx, delay-scheduleInterval)
		} else {
			delay = scheduleInterval
		}
	}
}

// nextDue returns the due batch whose last attempt is the oldest, or nil.
func (l leader) nextDue() (r repository, next *batch) {
	l.server.View(func(s *fsm.State) {
		var err error
		if r, err = l.writable(s); err != nil || s.Held() {
			return
		}
		all := targetsOf(s, r)
		due := slices.DeleteFunc(slices.Clone(all), func(t target) bool { return !l.isScheduled(s, t) })
		slices.SortStableFunc(due, func(a, b target) int {
			return cmp.Compare(max(a.record.Last, a.record.FailedAt), max(b.record.Last, b.record.FailedAt))
		})
		for _, t := range due {
			if b := batchOf(s, t, all); !b.unsettled {
				next = &b
				return
			}
		}
	})
	return r, next
}

// isScheduled reports whether the schedule would run a target now.
func (l leader) isScheduled(s *fsm.State, t target) bool {
	requested := t.volume.Key == fsm.PruneBackup && l.suspect.Load()
	return requested || t.isDue(time.Now()) || t.lagsBehind(s, time.Now())
}

// runNow runs the target with a name, or all backups if it is empty, and describes them afterwards.
func (l leader) runNow(ctx context.Context, name string) (sup.BackupStatus, error) {
	var failures []error
	done := map[string]bool{}
	for {
		var r repository
		var b *batch
		var err error
		l.server.View(func(s *fsm.State) {
			r, err = l.writable(s)
			if err == nil && s.Held() { // children of which the state knows nothing may still be writing
				err = errors.New("no backup is made until the restored cluster has released its hold; try again shortly")
			}
			all := targetsOf(s, r)
			if i := slices.IndexFunc(all, func(t target) bool {
				routine := t.volume.Key != fsm.PruneBackup && !t.isFinal()
				return !done[t.name()] && t.policy.Method != sup.BackupOff && (t.name() == name || name == "" && routine)
			}); i >= 0 {
				b = new(batchOf(s, all[i], all))
			}
		})
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return sup.BackupStatus{}, err
		} else if b == nil {
			break
		}
		for _, t := range b.targets {
			done[t.name()] = true
		}
		if err := l.perform(ctx, r, *b); err != nil {
			failures = append(failures, fmt.Errorf("%s: %s", b.targets[0].name(), new(volumes.FailureOf(err))))
		}
	}
	if len(done) == 0 {
		return sup.BackupStatus{}, &sup.Problem{Code: sup.CodeVolumeNotFound, Name: name, Detail: fmt.Sprintf(
			"volume %.300s does not exist, or its backups are off; see `supnode backups list`", name)}
	}
	l.catchUpState(ctx)
	status := l.describe(l.server)
	status.Tasks = nil // they include this run
	status.Backups = slices.DeleteFunc(status.Backups, func(b sup.BackupInfo) bool { return !done[b.Name] })
	return status, errors.Join(failures...)
}

// catchUpState saves the state if it lags behind the volumes, so that a manual backup suffices for a rebuild.
func (l leader) catchUpState(ctx context.Context) {
	var r repository
	var b *batch
	l.server.View(func(s *fsm.State) {
		var err error
		r, err = l.writable(s)
		for _, t := range targetsOf(s, r) {
			if err == nil && t.lagsBehind(s, time.Now()) {
				b = new(batchOf(s, t, nil))
			}
		}
	})
	if b != nil {
		_ = l.perform(ctx, r, *b) // it records and logs a failure
	}
}

// perform runs a batch and records its result. An interrupted run is not recorded, so it stays due. But one that
// was due and has been cancelled counts as failed, because it would otherwise begin again at once.
func (l leader) perform(ctx context.Context, r repository, b batch) error {
	began, tool := time.Now(), l.restic(r)
	w, err := newRunWriter(tool, began, b.order), b.err
	var wasDue bool
	l.server.View(func(s *fsm.State) {
		wasDue = slices.ContainsFunc(b.targets, func(t target) bool { return l.isScheduled(s, t) })
	})
	isPrune := b.targets[0].volume.Key == fsm.PruneBackup
	if isPrune {
		l.suspect.Store(false)
	}
	if err == nil { // this also finds an unreachable repository before any child is paused
		err = tool.unlock(ctx)
	}
	if err == nil && isPrune {
		err = l.prune(ctx, tool, &b.targets[0].record)
	} else if err == nil {
		err = l.save(ctx, w, b)
	}
	if printed(err, "stale locks") { // for 30 minutes, only the host of a lock can tell that its process has died
		_ = l.checkServers(ctx, r) // the next attempt shows whether this has helped
	}
	if cause := context.Cause(ctx); err != nil && cause != nil {
		cancelled := errors.Is(cause, errBackupCancelled)
		if isPrune && !cancelled {
			l.suspect.Store(true)
		}
		if !cancelled || !wasDue {
			return cause
		}
		err = cause
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	for _, t := range b.targets {
		var rec fsm.BackupRecord
		if err != nil {
			f := volumes.FailureOf(err)
			rec = t.failed(f, time.Now())
			l.log.Warn("backup failed", "name", t.name(), "error", &f)
		} else {
			rec = t.succeeded(began, time.Now())
			rec.Size, rec.Mismatch, rec.Contents = w.sizes[rec.Key], w.mismatch, b.contents
			l.log.Info("backup succeeded", "name", t.name(), "bytes", rec.Size, "duration", time.Since(began).Round(time.Millisecond))
		}
		if failed := l.record(ctx, rec); failed != nil {
			return errors.Join(err, fmt.Errorf("%w: %w", errNotRecorded, failed))
		}
	}
	return err
}

func (l leader) record(ctx context.Context, rec fsm.BackupRecord) error {
	_, err := l.server.Propose(ctx, service.Proposal{Command: fsm.Command{RecordBackup: &fsm.RecordBackup{Record: rec}}})
	return err
}

// save stores the archives of a batch and marks them as complete.
func (l leader) save(ctx context.Context, w *runWriter, b batch) (err error) {
	if len(b.source.Volumes) == 0 {
		err = w.add(ctx, b.targets[0], func(to io.Writer) error { return l.writeState(ctx, to) })
	} else {
		w.mismatch, err = l.config.Volumes.ReadArchives(ctx, b.source, func(i int, write func(io.Writer) error) error {
			return w.add(ctx, b.targets[i], write)
		})
	}
	if err == nil {
		err = l.server.CatchUp(ctx)
	}
	l.server.View(func(s *fsm.State) {
		for _, was := range b.source.Volumes {
			// Every start changes the version, which matters if nothing has paused the children.
			if v := s.Volume(was.Key); err == nil && (v.Copy != was.Copy || b.source.Policy.Method == "" && v.Version != was.Version) {
				err = fmt.Errorf("volume %s was replaced, or a child started on it, while it was read", v.Key)
			}
		}
	})
	if err != nil {
		return err
	}
	return w.commit(ctx)
}

// writeState writes the same backup as supnode snapshot save.
func (l leader) writeState(ctx context.Context, to io.Writer) error {
	var image *fsm.Image
	var bundles []*fsm.Bundle
	l.server.View(func(s *fsm.State) { image, bundles = s.Capture(), s.Bundles() })
	var snapshot bytes.Buffer
	if _, err := image.WriteTo(&snapshot); err != nil {
		return err
	}
	w, err := bundle.NewBackupWriter(to, snapshot.Bytes())
	if err != nil {
		return err
	}
	for _, b := range bundles {
		if err := l.addBundle(ctx, w, b.Digest); err != nil {
			return err
		}
	}
	return w.Close()
}

// addBundle leaves out a bundle that is lost or damaged, which must not prevent every backup, or a recovery.
// Other problems report it.
func (l leader) addBundle(ctx context.Context, w *bundle.BackupWriter, d sup.Digest) error {
	f, err := l.config.OpenBundle(ctx, d)
	if err == nil {
		defer f.Close()
		_, err = bundle.Verify(f, d)
	}
	if err != nil {
		l.log.Warn("the backup of the state lacks a bundle", "bundle", d.Short(), "error", err)
		return ctx.Err()
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	return w.Add(d, size, io.NewSectionReader(f, 0, size))
}
