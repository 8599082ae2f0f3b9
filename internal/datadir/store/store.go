package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

const (
	// LogFile is the name of the log store's file in its directory.
	LogFile = "raft.db"
	// RetainedSnapshots is how many snapshots are kept on disk.
	RetainedSnapshots = 2
	// lockWait is short because the previous process has already released state.db.
	lockWait = time.Second
)

// Log combines Raft's log store and stable store.
type Log interface {
	raft.LogStore
	raft.StableStore
	Close() error
}

// Options configures Open.
type Options struct {
	Dir    string       // created 0700
	Logger hclog.Logger // nil = none
	// Fatal is called synchronously with the store's first error and must stop the node. Required.
	Fatal func(error)
	// Verify, if set, checks the data of a command entry.
	Verify func([]byte) error
	// VerifySnapshot, if set, checks the content of a new snapshot that ends at index. A snapshot that
	// fails is discarded, so Raft keeps the log.
	VerifySnapshot func(content io.Reader, index uint64) error
	// Repair, if set, is called when the entry or snapshot at index turns out to be damaged after Open.
	// It returns true if the caller will replace the data with a new snapshot. Otherwise the damage is
	// fatal.
	Repair func(index uint64, err error) bool
	// FullDisk, if set, decides which errors are not fatal.
	FullDisk FullDisk
	// DryRun opens a private copy of the log, so the directory may be in use. Snapshots are not copied.
	DryRun bool
	// Wrap, if set, wraps the underlying store. Tests use it to inject faults.
	Wrap func(Log) Log
}

// Store is an open store.
type Store struct {
	log      *guardedLog
	recent   *recentLog
	snaps    *snapshots
	lost     Position
	term     *savedTerm
	checking chan struct{} // held during CheckWrite's write
}

// Open opens or creates the store in o.Dir and verifies its contents.
func Open(o Options) (*Store, error) {
	s, err := open(o)
	// The copy of a log that is being compacted can be well formed and still mix the pages of two transactions.
	for try := 1; o.DryRun && err != nil && try < dryRunTries; try++ {
		s, err = open(o)
	}
	return s, err
}

func open(o Options) (*Store, error) {
	if o.Fatal == nil {
		return nil, errors.New("store: Options.Fatal is required")
	}
	o.Logger = cmp.Or(o.Logger, hclog.NewNullLogger())
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the Raft directory: %w", Explain(err))
	}
	latch := &latch{fatal: o.Fatal, repair: o.Repair, full: o.FullDisk}
	log, err := openLog(filepath.Join(o.Dir, LogFile), o.DryRun)
	if err != nil {
		return nil, err
	}
	if o.Wrap != nil {
		log = o.Wrap(log)
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(o.Dir, math.MaxInt, o.Logger) // see snapshots.prune
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot use the snapshot directory %s: %w", snapshotDir(o.Dir), Explain(err)), log.Close())
	}
	if !o.DryRun { // the lock on the log proves that no process is writing a snapshot
		if err := removeUnfinished(o.Dir); err != nil {
			o.Logger.Warn("cannot delete an unfinished snapshot", "error", err)
		}
	}
	newest, err := verify(o, log, files)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	lost, err := loadLost(log)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s is damaged (%w): %s", Path(o.Dir), err, ReplaceAdvice), log.Close())
	}
	guarded := &guardedLog{inner: log, latch: latch, verify: o.Verify, latency: &latency{open: map[*write]struct{}{}}}
	guarded.reopen = func() (Log, error) {
		log, err := openFile(Path(o.Dir), os.OpenFile)
		if err == nil && o.Wrap != nil {
			log = o.Wrap(log)
		}
		return log, err
	}
	snaps := &snapshots{inner: files, latch: latch, dir: o.Dir, verify: o.VerifySnapshot}
	snaps.newest.Store(&newest)
	return &Store{
		log: guarded, recent: &recentLog{LogStore: guarded}, snaps: snaps, lost: lost,
		term: newSavedTerm(), checking: make(chan struct{}, 1),
	}, nil
}

// verify checks the log and the snapshots, and drops superseded entries. It returns the position of
// the newest snapshot.
func verify(o Options, log Log, files raft.SnapshotStore) (newest Position, err error) {
	begins, err := verifyLog(o.Dir, log, o.Verify)
	if err != nil {
		return newest, err
	}
	metas, err := verifySnapshots(o.Dir, log, begins, files)
	if err != nil {
		return newest, err
	}
	if len(metas) > 0 {
		newest = Position{metas[0].Term, metas[0].Index}
	}
	switch {
	case begins <= newest.Index+1:
		err = dropSuperseded(log, begins, newest)
	case reinstalled(metas):
		err = discardAfterGap(o, log)
	default:
		return newest, fmt.Errorf(
			"the Raft log %s begins at entry %d and no snapshot in %s reaches it (they were removed, or are another node's): %s",
			Path(o.Dir), begins, snapshotDir(o.Dir), ReplaceAdvice)
	}
	if err != nil {
		return newest, fmt.Errorf("cannot write the Raft log %s: %w", Path(o.Dir), Explain(err))
	}
	return newest, nil
}

// openLog opens raft.db. Each write is on disk before it is acknowledged. The free list is rebuilt at the start
// rather than written with every entry.
func openLog(path string, dryRun bool) (Log, error) {
	open := os.OpenFile
	if dryRun {
		open = openCopyIfWritable
	} else if err := Sound(path, lockWait); err != nil {
		return nil, fmt.Errorf("%w: %s", err, ReplaceAdvice)
	}
	log, err := openFile(path, open)
	switch {
	case err == nil:
		if err := databaseOf(log).View(verifyNames); err != nil {
			return nil, errors.Join(fmt.Errorf("%s is damaged (%w): %s", path, err, ReplaceAdvice), log.Close())
		}
		return log, nil
	case errors.Is(err, berrors.ErrTimeout):
		return nil, fmt.Errorf("%s is locked by another process: stop that process first", path)
	case errors.Is(err, berrors.ErrInvalid), errors.Is(err, berrors.ErrChecksum), errors.Is(err, berrors.ErrVersionMismatch):
		return nil, fmt.Errorf("%s is damaged (%w): %s", path, err, ReplaceAdvice)
	}
	return nil, fmt.Errorf("cannot open the Raft log %s: %w", path, Explain(err))
}

// verifyNames detects damage to the name of a bucket or of the term. raft-boltdb creates a missing bucket
// and Raft reads a missing term as zero, so the server would silently forget its entries or its vote.
func verifyNames(tx *bbolt.Tx) error {
	return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
		switch {
		case b == nil || string(name) != "logs" && string(name) != "conf":
			return fmt.Errorf("it has the unknown bucket %q", name)
		case b.Get([]byte(voteTermKey)) != nil && b.Get([]byte(termKey)) == nil:
			return errors.New("it has a vote but no term")
		}
		return nil
	})
}

func openFile(path string, open func(string, int, os.FileMode) (*os.File, error)) (Log, error) {
	return raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{
		Timeout: lockWait, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, OpenFile: open,
	}})
}

// ReplaceAdvice is the remedy for a damaged or incomplete data directory.
const ReplaceAdvice = "move the whole data directory away, start the node with an empty one, then run `supnode servers replace` with its name, " +
	"or `supnode nodes rm` for an agent; do not restore an older copy, which lacks acknowledged votes and entries"

// Log returns the log store.
func (s *Store) Log() raft.LogStore { return s.recent }

// Stable returns the stable store.
func (s *Store) Stable() raft.StableStore { return s.log }

// Snapshots returns the snapshot store.
func (s *Store) Snapshots() raft.SnapshotStore { return s.snaps }

// Snapshot returns the last entry that the newest snapshot covers, or the zero value.
func (s *Store) Snapshot() Position { return *s.snaps.newest.Load() }

// Path returns the path of the log file in a Raft directory.
func Path(dir string) string { return filepath.Join(dir, LogFile) }

// Close closes the store after Raft has shut down. Later calls fail without calling Fatal, because
// Raft leaks a goroutine that polls the log.
func (s *Store) Close() error {
	s.log.latch.close()
	return s.log.withInner(func() error { return s.log.inner.Close() })
}

var errClosed = errors.New("the Raft store is closed")

// latch records the first error and reports it once.
type latch struct {
	fatal  func(error)
	repair func(uint64, error) bool
	full   FullDisk
	mu     sync.Mutex // guards err
	err    error
}

// open is nil until the store has failed.
func (l *latch) open() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// close makes all further operations fail.
func (l *latch) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = errClosed
	}
}

// check fails the store if err is not nil.
func (l *latch) check(op string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("the Raft store failed to %s: %w", op, Explain(err))
	l.mu.Lock()
	first := l.err == nil
	if first {
		l.err = err
	}
	l.mu.Unlock()
	if first {
		l.fatal(err)
	}
	return err
}

// corrupt fails the store because of damaged data at index, unless it can be repaired.
func (l *latch) corrupt(op string, index uint64, err error) error {
	if l.open() == nil && l.repair != nil && l.repair(index, err) {
		return fmt.Errorf("%s: %w", op, err)
	}
	return l.check(op, err)
}
