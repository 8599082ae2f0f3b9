package store

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
)

// sink is a snapshot being written, locally or from the leader. Its content is verified as it streams
// by. Raft truncates the log only after Close succeeds.
type sink struct {
	raft.SnapshotSink
	store *snapshots
	meta  raft.SnapshotMeta

	tee      *io.PipeWriter
	verified func() error // ends the stream and waits for the verdict
	close    func() error // Raft closes a sink that Persist has closed already
}

func newSink(inner raft.SnapshotSink, s *snapshots, meta raft.SnapshotMeta) *sink {
	r, w := io.Pipe()
	verdict := make(chan error, 1)
	go func() { // ends with Close or Cancel
		var err error
		if s.verify != nil {
			err = s.verify(r, meta.Index)
		}
		r.Close()
		verdict <- err
	}()
	k := &sink{SnapshotSink: inner, store: s, meta: meta, tee: w}
	k.verified = sync.OnceValue(func() error {
		w.Close()
		return <-verdict
	})
	k.close = sync.OnceValue(k.commit)
	return k
}

func (k *sink) Write(b []byte) (int, error) {
	n, err := k.SnapshotSink.Write(b)
	_, _ = k.tee.Write(b[:n]) // fails once the verifier has returned; Close reports why
	return n, k.store.check("write a snapshot", err)
}

func (k *sink) Close() error { return k.close() }

func (k *sink) commit() error {
	if err := k.verified(); err != nil {
		err = fmt.Errorf("the snapshot at index %d would not load: %w", k.meta.Index, err)
		k.store.rejected.Store(&err)
		return errors.Join(err, k.Cancel())
	}
	if err := writeMetaSum(filepath.Join(snapshotDir(k.store.dir), k.ID()+unfinishedSuffix), &k.meta); err != nil {
		return errors.Join(k.store.check("finish a snapshot", err), k.Cancel())
	}
	err := k.SnapshotSink.Close()
	if err == nil {
		k.store.rejected.Store(nil)
		if end := (Position{k.meta.Term, k.meta.Index}); k.store.newest.Load().Before(end) {
			k.store.newest.Store(&end)
		}
		err = k.store.prune()
	}
	return k.store.check("finish a snapshot", err)
}

// Cancel discards an unfinished snapshot.
func (k *sink) Cancel() error {
	_ = k.verified()
	return k.store.check("drop an unfinished snapshot", k.SnapshotSink.Cancel())
}

// SnapshotError returns the reason Options.VerifySnapshot rejected the last snapshot, or nil.
func (s *Store) SnapshotError() error {
	if err := s.snaps.rejected.Load(); err != nil {
		return *err
	}
	return nil
}
