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

	"github.com/supnode/supnode/internal/host/durable"
	sup "github.com/supnode/supnode/supervisor"
)

// StoreDir is the directory of a node's Store within its data directory.
const StoreDir = "bundles"

// Store keeps archives durably, each in a file named by its digest. It is safe for concurrent use.
type Store struct {
	Reclaim Reclaimer // may be set before the first use

	dir string

	mu sync.Mutex // guards the maps and orders changes of the directory
	// offered holds when each archive was last written or promised to the leader, or else when the
	// store was opened.
	offered  map[sup.Digest]time.Time
	verified map[sup.Digest]verification
}

// A verification records that an archive had its digest.
type verification struct {
	checksum uint32
	at       time.Time
	file     os.FileInfo
}

// OpenStore opens the store in dir, which the first Put creates.
func OpenStore(dir string) (*Store, error) {
	digests, err := scanDir(dir)
	s := &Store{dir: dir, offered: map[sup.Digest]time.Time{}, verified: map[sup.Digest]verification{}}
	for _, d := range digests {
		s.offered[d] = time.Now()
	}
	return s, err
}

// Resume restores when the archives were last written or offered, after a restart in place. After any other start
// those times may not have been synced, and the state may have been restored from a backup.
func (s *Store) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for d := range s.offered {
		s.offered[d] = modifiedAt(s.path(d))
	}
}

// touch records an offer for Resume, in a way that Unverified does not take for a change. It requires s.mu.
func (s *Store) touch(d sup.Digest, before os.FileInfo) {
	_ = os.Chtimes(s.path(d), time.Time{}, time.Now()) // at worst, the archive must be uploaded again
	now, err := os.Stat(s.path(d))
	if v, known := s.verified[d]; err == nil && known && v.matches(before) {
		v.file = now
		s.verified[d] = v
	}
}

func (v verification) matches(file os.FileInfo) bool {
	return file.Size() == v.file.Size() && file.ModTime().Equal(v.file.ModTime())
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
	w, sum := &syncWriter{file: f, fits: s.Reclaim.before(checkSpace, s.dir)}, crc32.NewIEEE()
	copied := io.TeeReader(archive, io.MultiWriter(w, sum))
	if _, reviewed := archive.(reviewedArchive); reviewed && want == "" {
		summary, err = verifyReviewed(copied)
	} else {
		summary, err = Verify(copied, want)
	}
	if err := cmp.Or(err, w.wait()); err != nil {
		return summary, err
	}
	info, err := f.Stat()
	if err := cmp.Or(err, f.Sync()); err != nil {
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
	s.offered[summary.Digest], s.verified[summary.Digest] = time.Now(), verification{sum.Sum32(), time.Now(), info}
	return summary, nil
}

// Checked wraps the contents of a stored archive for Cache.Add. If the archive has been verified, Add
// then detects damage by a checksum, which is much cheaper than the digest.
func (s *Store) Checked(d sup.Digest, archive io.Reader) io.Reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, verified := s.verified[d]
	if !verified {
		return archive
	}
	sum := crc32.NewIEEE()
	return &checkedArchive{io.TeeReader(archive, sum), d, sum, v.checksum}
}

type checkedArchive struct {
	io.Reader
	digest sup.Digest
	sum    hash.Hash32 // of the bytes read so far
	want   uint32
}

// Verify returns ErrInvalid if an archive that Open has returned is damaged. It calls read with the
// size of each read, and fails if read does.
func (s *Store) Verify(d sup.Digest, f *os.File, read func(n int) error) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	s.mu.Lock()
	last, known := s.verified[d]
	s.mu.Unlock()
	sum := crc32.NewIEEE()
	contents := func() io.Reader {
		sum.Reset()
		return io.TeeReader(Metered(io.NewSectionReader(f, 0, info.Size()), read), sum)
	}
	if known {
		_, err = io.Copy(io.Discard, contents())
	}
	if err == nil && (!known || sum.Sum32() != last.checksum) { // only the digest can condemn it
		_, err = Verify(contents(), d)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now, statErr := os.Stat(s.path(d)); err == nil && statErr == nil && os.SameFile(now, info) {
		s.verified[d] = verification{sum.Sum32(), time.Now(), info}
	}
	return err
}

// Unverified lists the archives that have been modified since their verification, and then those
// that have not been verified since t.
func (s *Store) Unverified(t time.Time) (digests []sup.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for d := range s.offered {
		v, known := s.verified[d]
		if now, err := os.Stat(s.path(d)); known && err == nil && !v.matches(now) {
			digests = slices.Insert(digests, 0, d)
		} else if err == nil && v.at.Before(t) {
			digests = append(digests, d)
		}
	}
	return digests
}

// forget requires s.mu.
func (s *Store) forget(d sup.Digest) {
	delete(s.offered, d)
	delete(s.verified, d)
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
	info, err := os.Stat(s.path(d))
	if err != nil || !d.Valid() {
		s.forget(d)
		return false
	}
	if _, known := s.offered[d]; offer || !known {
		s.offered[d] = time.Now()
		s.touch(d, info)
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
