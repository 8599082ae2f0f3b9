package bundle

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// bootIDFile is replaced in tests.
var bootIDFile = "/proc/sys/kernel/random/boot_id"

// Cache holds unpacked trees, each in a directory named by its digest. It is safe for concurrent
// use.
//
// Syncing thousands of files would be slow and would delay the Raft log. Trees are therefore not
// synced, and they are discarded when the host restarts.
type Cache struct {
	Reclaim Reclaimer // may be set before the first use

	dir string

	mu    sync.Mutex // guards trees and orders changes of the directory
	trees map[sup.Digest]*tree

	reserved atomic.Int64 // bytes promised to the trees that are being written
}

type tree struct {
	users        int
	used         time.Time
	trustedUntil time.Time // Damage does not search the tree before
}

// A tree whose listing exceeds largeListing bytes is searched for damage at most every damageInterval,
// so that its replicas start quickly.
const largeListing, damageInterval = 64 << 10, 10 * time.Second

// OpenCache opens the cache in dir, creating the directory if necessary. No command may be running
// from it.
func OpenCache(dir string) (*Cache, error) { return openCache(dir, false, nil) }

// ReopenCache is like OpenCache after a restart in place. It keeps the trees and the given copies.
func ReopenCache(dir string, copies []string) (*Cache, error) { return openCache(dir, true, copies) }

func openCache(dir string, inUse bool, copies []string) (_ *Cache, err error) {
	if err := makeShared(dir); err != nil {
		return nil, err
	}
	c := &Cache{trees: map[sup.Digest]*tree{}}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if c.dir, err = filepath.EvalSymlinks(dir); err != nil {
		return nil, err
	}
	if err := CheckExec(c.dir); err != nil {
		return nil, err
	}
	digests, err := scanDir(c.dir, copies...)
	if err != nil {
		return nil, err
	}
	marker := filepath.Join(c.dir, "boot_id")
	boot, _ := os.ReadFile(bootIDFile) // without one, trees are never reused
	previous, _ := os.ReadFile(marker)
	for _, d := range digests {
		if (inUse || len(boot) > 0) && bytes.Equal(boot, previous) {
			c.trees[d] = &tree{used: modifiedAt(c.path(d) + listingSuffix)}
			if !inUse { // the next user of the tree opens it again
				_ = os.Chmod(c.path(d), 0o700) // it fails only if the tree is unusable
			}
		} else if err := errors.Join(removeAll(c.path(d)), os.RemoveAll(c.path(d)+listingSuffix)); err != nil {
			return nil, err
		}
	}
	return c, os.WriteFile(marker, boot, 0o600)
}

// makeShared creates a directory and its parents so that every user can enter them, whatever the
// umask.
func makeShared(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := makeShared(filepath.Dir(dir)); err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755))
}

// CheckExec returns an error if programs in dir could not be executed.
func CheckExec(dir string) error {
	f, err := os.CreateTemp(dir, tempPrefix)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if err := errors.Join(f.Chmod(0o700), f.Close()); err != nil {
		return err
	}
	if !isExecutable(f.Name()) {
		return fmt.Errorf("%s is mounted with noexec; choose a directory on another file system", dir)
	}
	return nil
}

func (c *Cache) path(d sup.Digest) string { return filepath.Join(c.dir, d.Hex()) }

// lookup returns nil if the tree is missing. It requires c.mu.
func (c *Cache) lookup(d sup.Digest) *tree {
	if t := c.trees[d]; t != nil {
		if _, err := os.Stat(c.path(d)); err == nil { // an operator may have cleared the cache
			return t
		}
	}
	return nil
}

// Dir returns the directory of a tree, without symbolic links, and whether it exists.
func (c *Cache) Dir(d sup.Digest) (dir string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.path(d), c.lookup(d) != nil
}

// Use protects a tree from Remove until release is called. It returns nil if the tree is missing.
func (c *Cache) Use(d sup.Digest) (release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.lookup(d)
	if t == nil {
		return nil
	}
	t.users++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		t.users, t.used = t.users-1, time.Now()
		_ = os.Chtimes(c.path(d)+listingSuffix, time.Time{}, t.used) // for the next process, which can unpack it again
	}
}

// Damage explains why a tree needs Add to repair it, or returns nil.
func (c *Cache) Damage(d sup.Digest) error {
	c.mu.Lock()
	t := c.trees[d]
	trusted := t != nil && time.Now().Before(t.trustedUntil)
	c.mu.Unlock()
	if trusted {
		return nil
	}
	listing, err := os.ReadFile(c.path(d) + listingSuffix)
	if err != nil {
		return err
	}
	err = eachDamaged(c.path(d), listing, func(name string) error { return fmt.Errorf("%.200q is missing or has changed", name) })
	if err == nil && t != nil && len(listing) > largeListing {
		c.mu.Lock()
		defer c.mu.Unlock()
		t.trustedUntil = time.Now().Add(damageInterval)
	}
	return err
}

// Add unpacks the archive of a bundle. The tree appears atomically, after it has been verified. If it
// exists, it gets back the entries that it has lost, and the commands that run in it are undisturbed.
// forStart says that a child cannot start without the tree, which may then use the disk's reserve.
func (c *Cache) Add(archive io.Reader, want Summary, modified time.Time, forStart bool) error {
	x := &extractor{modified: modified, fits: c.Reclaim.before(checkSpace, c.dir)}
	if _, exists := c.Dir(want.Digest); exists || forStart {
		x.fits = c.Reclaim.before(checkStartSpace, c.dir)
	}
	temp, written, err := c.tempDir(want, x.fits)
	if err != nil {
		return err
	}
	defer written()
	defer removeAll(temp) // a no-op after the rename
	got, err := unpack(archive, temp, x)
	if err != nil {
		return err
	}
	if err := got.check(want.Digest); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := os.WriteFile(c.path(want.Digest)+listingSuffix, x.listing, 0o600); err != nil {
		return err
	}
	if c.lookup(want.Digest) != nil {
		return c.repair(want.Digest, filepath.Base(temp), x.listing)
	}
	if err := os.Rename(temp, c.path(want.Digest)); err != nil {
		return err
	}
	if c.trees[want.Digest] == nil {
		c.trees[want.Digest] = &tree{}
	}
	c.trees[want.Digest].used = time.Now()
	return nil
}

// repair moves the entries that a tree has lost from an intact copy into the tree.
func (c *Cache) repair(d sup.Digest, intact string, listing []byte) error {
	root, err := os.OpenRoot(c.dir) // a command may have put links into the tree
	if err != nil {
		return err
	}
	defer root.Close()
	return eachDamaged(c.path(d), listing, func(name string) error {
		return root.Rename(filepath.Join(intact, name), filepath.Join(d.Hex(), name))
	})
}

// tempDir creates a private directory, and reserves disk space for the contents until written is called.
func (c *Cache) tempDir(contents Summary, fits spaceCheck) (dir string, written func(), err error) {
	const blockSize = 4096
	if err := makeShared(c.dir); err != nil {
		return "", nil, err
	}
	size := contents.Size + blockSize*int64(contents.Entries)
	written = func() { c.reserved.Add(-size) }
	if err = fits(c.reserved.Add(size)); err == nil {
		dir, err = os.MkdirTemp(c.dir, tempPrefix)
	}
	if err != nil {
		written()
	}
	return dir, written, err
}

// Copy makes a writable copy of a tree that is in use. An ID of -1 selects this process's.
func (c *Cache) Copy(ctx context.Context, d sup.Digest, uid, gid int) (dir string, remove func() error, err error) {
	contents, err := measure(c.path(d))
	if err != nil {
		return "", nil, err
	}
	fits := c.Reclaim.before(checkStartSpace, c.dir)
	dir, written, err := c.tempDir(contents, fits)
	if err != nil {
		return "", nil, err
	}
	defer written()
	if err := copyTree(ctx, c.path(d), dir, uid, gid, fits); err != nil {
		return "", nil, errors.Join(err, removeAll(dir))
	}
	return dir, func() error { return removeAll(dir) }, nil
}

// measure returns the size and the number of entries of a tree.
func measure(dir string) (s Summary, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if s.Entries++; err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			s.Size += info.Size()
		}
		return err
	})
	return s, err
}

// Digests lists the trees.
func (c *Cache) Digests() []sup.Digest {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.trees))
}

// Unused lists the trees that are not in use, least recently used first.
func (c *Cache) Unused() []sup.Digest {
	c.mu.Lock()
	defer c.mu.Unlock()
	byUse := slices.SortedFunc(maps.Keys(c.trees), func(a, b sup.Digest) int { return c.trees[a].used.Compare(c.trees[b].used) })
	return slices.DeleteFunc(byUse, func(d sup.Digest) bool { return c.trees[d].users > 0 })
}

// Remove deletes a tree, unless it is in use or was added or used since the given time.
func (c *Cache) Remove(d sup.Digest, since time.Time) error {
	temp := filepath.Join(c.dir, tempPrefix+rand.Text())
	c.mu.Lock()
	if t := c.trees[d]; t == nil || t.users > 0 || !t.used.Before(since) {
		c.mu.Unlock()
		return nil
	}
	delete(c.trees, d)
	err := errors.Join(os.Rename(c.path(d), temp), os.RemoveAll(c.path(d)+listingSuffix))
	c.mu.Unlock()
	return errors.Join(err, removeAll(temp))
}
