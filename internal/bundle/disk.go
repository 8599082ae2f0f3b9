package bundle

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/host/diskspace"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// syncStep bounds the bytes of one sync, which could delay a sync of the Raft log.
	syncStep = 8 << 20
	// tempPrefix marks files and directories that are incomplete or being removed.
	tempPrefix = "tmp-"
)

// tempName matches the names from os.CreateTemp and rand.Text. Other files may belong to the program.
var tempName = regexp.MustCompile("^" + tempPrefix + "([0-9]+|[A-Z2-7]{26,})$")

// These are replaced in tests.
var checkSpace, checkStartSpace = diskspace.Check, diskspace.CheckStart

// A Reclaimer deletes something that the node does not need, and reports whether there was anything.
type Reclaimer func() bool

// A spaceCheck returns diskspace.ErrNoSpace unless size more bytes may be written.
type spaceCheck func(size int64) error

// before returns a check of dir that reclaims space before it fails. r may be nil.
func (r Reclaimer) before(check func(dir string, size int64) error, dir string) spaceCheck {
	return func(size int64) error {
		for {
			if err := check(dir, size); !errors.Is(err, diskspace.ErrNoSpace) || r == nil || !r() {
				return err
			}
		}
	}
}

// syncWriter checks the free space before each write, and syncs a file after every syncStep bytes. A
// sync runs while the next step is written, so the owner must call wait before it closes the file.
type syncWriter struct {
	file     *os.File
	fits     spaceCheck
	unsynced int
	syncing  sync.WaitGroup
	err      error // of the last sync
}

func (w *syncWriter) Write(p []byte) (int, error) {
	if err := w.fits(int64(len(p))); err != nil {
		return 0, err
	}
	n, err := w.file.Write(p)
	if w.unsynced += n; err != nil || w.unsynced < syncStep {
		return n, err
	}
	w.unsynced = 0
	if err := w.wait(); err != nil {
		return n, err
	}
	w.syncing.Go(func() { w.err = w.file.Sync() })
	return n, nil
}

func (w *syncWriter) wait() error {
	w.syncing.Wait()
	return w.err
}

// scanDir removes the temporary entries of dir, except keep, and returns the digests that name the others.
func scanDir(dir string, keep ...string) (digests []sup.Digest, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	keep = slices.Sorted(slices.Values(keep))
	for _, e := range entries {
		_, kept := slices.BinarySearch(keep, filepath.Join(dir, e.Name()))
		if d := sup.Digest(sup.DigestPrefix + e.Name()); d.Valid() {
			digests = append(digests, d)
		} else if tempName.MatchString(e.Name()) && !kept {
			err = errors.Join(err, removeAll(filepath.Join(dir, e.Name())))
		}
	}
	return digests, err
}

// modifiedAt returns the modification time of a file, or the current time if that is unknown or in the future.
func modifiedAt(path string) time.Time {
	if info, err := os.Stat(path); err == nil && info.ModTime().Before(time.Now()) {
		return info.ModTime()
	}
	return time.Now()
}

// removeAll also removes directories that a command has made read-only.
func removeAll(dir string) error {
	if os.RemoveAll(dir) == nil {
		return nil
	}
	if root, err := os.OpenRoot(dir); err == nil {
		makeWritable(root)
		root.Close()
	}
	return os.RemoveAll(dir)
}

func makeWritable(root *os.Root) {
	_ = fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			_ = chmodDir(root, name, 0o700) // the removal reports what remains
		}
		return nil
	})
}

// chmodDir is like root.Chmod, but also works if a container's seccomp profile forbids fchmodat2.
func chmodDir(root *os.Root, name string, mode fs.FileMode) error {
	if err := root.Chmod(name, mode); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	dir, err := root.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Chmod(mode), dir.Close())
}
