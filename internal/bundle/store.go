package bundle

import (
	"cmp"
	"errors"
	"hash"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/durable"
	sup "github.com/supnode/supnode/supervisor"
)

// StoreDir is the directory of a node's Store within its data directory.
const StoreDir = "bundles"

// Store keeps archives durably, each in a file named by its digest. It is safe for concurrent use.
type Store struct {
	dir string

	mu sync.Mutex // guards the maps and orders changes of the directory
	// offered holds when each archive was last written or promised to the leader, or else when the
	// store was opened.
	offered   map[sup.Digest]time.Time
	checksums map[sup.Digest]uint32 // of the archives that Put has verified
}

// OpenStore opens the store in dir, which the first Put creates.
func OpenStore(dir string) (*Store, error) {
	digests, err := scanDir(dir)
	s := &Store{dir: dir, offered: map[sup.Digest]time.Time{}, checksums: map[sup.Digest]uint32{}}
	for _, d := range digests {
		s.offered[d] = time.Now()
	}
	return s, err
}

func (s *Store) path(d sup.Digest) string { return filepath.Join(s.dir, d.Hex()) }

// Put verifies and syncs an archive, replacing any earlier copy. Unless want is empty, the archive
// must have that digest. After an error the store is unchanged.
func (s *Store) Put(archive io.Reader, want sup.Digest) (summary Summary, err error) {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return summary, err
	}
	f, err := os.CreateTemp(s.dir, tempPrefix)
	if err != nil {
		return summary, err
	}
	defer os.Remove(f.Name()) // a no-op after the rename
	defer f.Close()
	w, sum := &syncWriter{file: f}, crc32.NewIEEE()
	copied := io.TeeReader(archive, io.MultiWriter(w, sum))
	if _, reviewed := archive.(reviewedArchive); reviewed && want == "" {
		summary, err = verifyReviewed(copied)
	} else {
		summary, err = Verify(copied, want)
	}
	if err := cmp.Or(err, w.wait()); err != nil {
		return summary, err
	}
	if err := f.Sync(); err != nil {
		return summary, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := os.Rename(f.Name(), s.path(summary.Digest)); err != nil {
		return summary, err
	}
	if err := durable.Sync(s.dir); err != nil {
		return summary, err
	}
	s.offered[summary.Digest], s.checksums[summary.Digest] = time.Now(), sum.Sum32()
	return summary, nil
}

// Checked wraps the contents of a stored archive for Unpack. If Put has verified the archive, Unpack
// then detects damage by a checksum, which is much cheaper than the digest.
func (s *Store) Checked(d sup.Digest, archive io.Reader) io.Reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	want, verified := s.checksums[d]
	if !verified {
		return archive
	}
	sum := crc32.NewIEEE()
	return &checkedArchive{io.TeeReader(archive, sum), d, sum, want}
}

type checkedArchive struct {
	io.Reader
	digest sup.Digest
	sum    hash.Hash32 // of the bytes read so far
	want   uint32
}

// forget requires s.mu.
func (s *Store) forget(d sup.Digest) {
	delete(s.offered, d)
	delete(s.checksums, d)
}

// Open opens an archive. The error matches fs.ErrNotExist if the store lacks it.
func (s *Store) Open(d sup.Digest) (*os.File, error) {
	if !d.Valid() {
		return nil, os.ErrNotExist
	}
	return os.Open(s.path(d))
}

// Has reports whether the store has an archive. It notices files that an operator added or removed.
func (s *Store) Has(d sup.Digest) bool { return s.check(d, false) }

// Offer is like Has, and also protects the archive from a Remove with an earlier time.
func (s *Store) Offer(d sup.Digest) bool { return s.check(d, true) }

func (s *Store) check(d sup.Digest, offer bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := os.Stat(s.path(d)); err != nil || !d.Valid() {
		s.forget(d)
		return false
	}
	if _, known := s.offered[d]; offer || !known {
		s.offered[d] = time.Now()
	}
	return true
}

// OfferedBefore lists the archives that were last written or offered before t.
func (s *Store) OfferedBefore(t time.Time) []sup.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.offered)), func(d sup.Digest) bool { return !s.offered[d].Before(t) })
}

// Remove deletes an archive, unless it was written or offered since the given time.
func (s *Store) Remove(d sup.Digest, since time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, known := s.offered[d]; !known || !at.Before(since) {
		return nil
	}
	s.forget(d)
	return os.Remove(s.path(d))
}

// Discard deletes a damaged archive, unless Put has replaced it since it was opened.
func (s *Store) Discard(d sup.Digest, opened *os.File) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	was, err1 := opened.Stat()
	is, err2 := os.Stat(s.path(d))
	if err := errors.Join(err1, err2); err != nil || !os.SameFile(was, is) {
		return err
	}
	s.forget(d)
	return os.Remove(s.path(d))
}
