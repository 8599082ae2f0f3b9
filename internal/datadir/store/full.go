package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// FullDisk lets a store outlast a lack of space instead of failing.
type FullDisk interface {
	// Outlasts reports whether the store continues after an error. A snapshot is then dropped, and a write of the
	// log is repeated.
	Outlasts(error) bool
	// Retry calls write, whose first attempt has failed with err, whenever the disk may have room. It returns the
	// first result that the store does not outlast, or the last error if the server stops.
	Retry(err error, write func() error) error
}

func (l *latch) outlasts(err error) bool { return err != nil && l.full != nil && l.full.Outlasts(err) }

// writeWhenRoom runs a write, and repeats it while the disk is full.
func (g *guardedLog) writeWhenRoom(op string, write func() error) error {
	attempt := func() error {
		if err := g.reopenIfStale(op); err != nil {
			return err
		}
		err := g.withInner(write)
		if err != nil {
			g.stale.Store(true)
		}
		return err
	}
	err := attempt()
	if g.latch.outlasts(err) {
		err = g.latch.full.Retry(err, attempt)
	}
	return err
}

// reopenIfStale opens the database again after a failed write, as a new process would, because its list of free
// pages may no longer match the file. Opening writes too, so readers may have to wait for room.
func (g *guardedLog) reopenIfStale(op string) error {
	if !g.stale.Load() {
		return nil
	}
	g.replacing.Lock()
	defer g.replacing.Unlock()
	if err := g.latch.open(); err != nil || !g.stale.Swap(false) {
		return err
	}
	_ = g.inner.Close() // it writes nothing
	open := func() error {
		log, err := g.reopen()
		if err == nil {
			g.inner = log
		}
		return err
	}
	err := open()
	if g.latch.outlasts(err) {
		err = g.latch.full.Retry(err, open)
	}
	return g.latch.check(op, err) // before a reader finds the database closed
}

// check fails the store if a snapshot cannot be written, unless the store outlasts the error. The log then still
// has the snapshot's entries.
func (s *snapshots) check(op string, err error) error {
	if !s.latch.outlasts(err) {
		return s.latch.check(op, err)
	}
	// After a failed write, Raft neither closes nor deletes the file, so only truncating it frees its space.
	files, _ := filepath.Glob(filepath.Join(snapshotDir(s.dir), "*"+unfinishedSuffix, "*")) // otherwise none is truncated
	for _, file := range files {
		_ = os.Truncate(file, 0)
	}
	return errors.Join(fmt.Errorf("cannot %s: %w", op, err), removeUnfinished(s.dir))
}
