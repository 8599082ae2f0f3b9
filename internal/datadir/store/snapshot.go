package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// snapshotDir is where raft.FileSnapshotStore keeps its snapshots.
func snapshotDir(dir string) string { return filepath.Join(dir, "snapshots") }

// unfinishedSuffix ends the name of a snapshot that is being written.
const unfinishedSuffix = ".tmp"

// removeUnfinished deletes the snapshots that earlier processes did not complete.
func removeUnfinished(dir string) error {
	entries, err := os.ReadDir(snapshotDir(dir))
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), unfinishedSuffix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(snapshotDir(dir), e.Name())))
		}
	}
	return err
}

// snapshots is a snapshot store that fails permanently after its first error.
type snapshots struct {
	inner    raft.SnapshotStore
	latch    *latch
	dir      string
	verify   func(io.Reader, uint64) error
	rejected atomic.Pointer[error]
	newest   atomic.Pointer[Position]
	created  atomic.Int64 // time of the last Create, in Unix milliseconds
}

func (s *snapshots) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	if err := s.latch.open(); err != nil {
		return nil, err
	}
	// Raft names a snapshot by its position and the millisecond, and it may take one while it installs one.
	for now := time.Now().UnixMilli(); s.created.Swap(now) == now; now = time.Now().UnixMilli() {
		time.Sleep(time.Millisecond)
	}
	k, err := s.inner.Create(v, index, term, c, ci, t)
	if err != nil {
		return nil, s.check("begin a snapshot", err)
	}
	return newSink(k, s, raft.SnapshotMeta{Index: index, Term: term, Configuration: c, ConfigurationIndex: ci}), nil
}

// List omits snapshots with damaged metadata, which could otherwise sort first.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	if err := s.latch.open(); err != nil {
		return nil, err
	}
	names, err1 := snapshotNames(s.dir)
	metas, err2 := s.inner.List()
	if err := errors.Join(err1, err2); err != nil {
		return nil, s.latch.check("list the snapshots", err)
	}
	metas = slices.DeleteFunc(metas, func(m *raft.SnapshotMeta) bool { return verifyMeta(s.dir, m.ID, m) != nil })
	if len(names) > 0 && (len(metas) == 0 || metas[0].Index < names[0].index) {
		return nil, s.latch.corrupt("read snapshot "+names[0].id, names[0].index, errors.New("its meta.json is damaged"))
	}
	return metas, nil
}

// prune deletes old snapshots. Raft's own pruning would trust their metadata.
func (s *snapshots) prune() error {
	names, err := snapshotNames(s.dir)
	for _, n := range names[min(len(names), RetainedSnapshots):] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(snapshotDir(s.dir), n.id)))
	}
	return err
}

// Open does not treat a snapshot that was deleted since List as a failure.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if err := s.latch.open(); err != nil {
		return nil, nil, err
	}
	m, r, err := openSnapshot(s.dir, s.inner, id)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return m, r, err
	}
	name, _ := parseSnapshotName(id)
	return nil, nil, s.latch.corrupt("read snapshot "+id, name.index, err)
}

// openSnapshot opens a snapshot whose content and metadata are intact.
func openSnapshot(dir string, files raft.SnapshotStore, id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m, r, err := files.Open(id)
	if err != nil {
		return nil, nil, err
	}
	if err := verifyMeta(dir, id, m); err != nil {
		return nil, nil, errors.Join(err, r.Close())
	}
	return m, r, nil
}

// verifySnapshots verifies the newest snapshot, because Raft would silently fall back to an older one
// and then panic. The log is contiguous from first. It returns the snapshots, newest first.
func verifySnapshots(dir string, log Log, first uint64, files raft.SnapshotStore) ([]*raft.SnapshotMeta, error) {
	names, err := snapshotNames(dir)
	if err != nil {
		return nil, err
	}
	metas, err := files.List()
	if err != nil {
		return nil, fmt.Errorf("cannot list the snapshots in %s: %w", snapshotDir(dir), err)
	}
	known := map[string]bool{}
	for _, m := range metas {
		known[m.ID] = true
	}
	readable := func(n snapshotName) error {
		if !known[n.id] {
			return errors.New("its meta.json cannot be read")
		}
		_, r, err := openSnapshot(dir, files, n.id)
		if err != nil {
			return err
		}
		return r.Close()
	}
	if len(names) > 0 {
		if err := readable(names[0]); err != nil {
			return nil, damaged(dir, log, first, names, readable, err)
		}
	}
	return slices.DeleteFunc(metas, func(m *raft.SnapshotMeta) bool { return verifyMeta(dir, m.ID, m) != nil }), nil
}

// damaged explains how to recover from a damaged newest snapshot. Falling back to the previous one
// is safe only if the log covers the difference and has the snapshot's term at its index.
func damaged(dir string, log Log, first uint64, names []snapshotName, readable func(snapshotName) error, cause error) error {
	newest := names[0]
	what := fmt.Sprintf("the newest snapshot %s is damaged", filepath.Join(snapshotDir(dir), newest.id))
	var before uint64 // index of the snapshot before it, 0 = none
	if len(names) > 1 && readable(names[1]) == nil {
		before = names[1].index
	}
	var last raft.Log
	if err := log.GetLog(newest.index, &last); err == nil && last.Term == newest.term &&
		first <= before+1 && (before > 0 || len(names) == 1) {
		return fmt.Errorf("%s (%w): move it away and start again; the log and earlier snapshots are sufficient", what, cause)
	}
	return fmt.Errorf("%s (%w): %s", what, cause, ReplaceAdvice)
}

// snapshotName is a snapshot's directory, named TERM-INDEX-MILLISECONDS.
type snapshotName struct {
	id          string
	term, index uint64
	made        int64
}

func parseSnapshotName(id string) (n snapshotName, ok bool) {
	n.id = id
	_, err := fmt.Sscanf(id, "%d-%d-%d", &n.term, &n.index, &n.made)
	return n, err == nil && !strings.HasSuffix(id, unfinishedSuffix)
}

// snapshotNames lists the completed snapshots, newest first, including unreadable ones.
func snapshotNames(dir string) ([]snapshotName, error) {
	entries, err := os.ReadDir(snapshotDir(dir))
	if err != nil {
		return nil, fmt.Errorf("cannot read the snapshot directory: %w", err)
	}
	var out []snapshotName
	for _, e := range entries {
		if n, ok := parseSnapshotName(e.Name()); ok && e.IsDir() {
			out = append(out, n)
		}
	}
	// Raft's order: by term, index, and the time they were made.
	slices.SortFunc(out, func(a, b snapshotName) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.made, a.made))
	})
	return out, nil
}
