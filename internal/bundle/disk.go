package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	sup "github.com/supnode/supnode/supervisor"
)

const (
	// MinFree is the disk space that bundles leave free, because a server stops when its log cannot
	// grow. A disk smaller than ten times this keeps a tenth.
	MinFree = 1 << 30
	// syncStep bounds the bytes of one sync, which could delay a sync of the Raft log.
	syncStep = 8 << 20
	// tempPrefix marks files and directories that are incomplete or being removed.
	tempPrefix = "tmp-"
)

// ErrNoSpace reports that a bundle would fill a disk.
var ErrNoSpace = errors.New("not enough disk space")

// diskSpace is replaced in tests.
var diskSpace = func(dir string) (free, total int64, err error) {
	var st unix.Statfs_t
	err = unix.Statfs(dir, &st)
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize), err
}

// checkSpace returns ErrNoSpace unless size more bytes fit in dir.
func checkSpace(dir string, size int64) error {
	free, total, err := diskSpace(dir)
	if reserve := min(MinFree, total/10); err == nil && free-size < reserve {
		return fmt.Errorf("%w: %s has %d MiB free, of which %d MiB are reserved", ErrNoSpace, dir, free>>20, reserve>>20)
	}
	return err
}

// syncWriter syncs a file and checks the free space after every syncStep bytes. A sync runs while the
// next step is written, so the owner must call wait before it closes the file.
type syncWriter struct {
	file     *os.File
	unsynced int
	syncing  sync.WaitGroup
	err      error // of the last sync
}

func (w *syncWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	if w.unsynced += n; err != nil || w.unsynced < syncStep {
		return n, err
	}
	w.unsynced = 0
	if err := w.wait(); err != nil {
		return n, err
	}
	w.syncing.Go(func() { w.err = w.file.Sync() })
	return n, checkSpace(filepath.Dir(w.file.Name()), 0)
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
		} else if strings.HasPrefix(e.Name(), tempPrefix) && !kept {
			err = errors.Join(err, removeAll(filepath.Join(dir, e.Name())))
		}
	}
	return digests, err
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
			_ = root.Chmod(name, 0o700) // the removal reports what remains
		}
		return nil
	})
}
