// Package diskspace keeps bundles, images and the logs of commands from filling a disk, because a
// server stops when its Raft log cannot grow. All of them leave the same reserve.
package diskspace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

const (
	// Reserve is the space that stays free. A disk smaller than ten times this keeps a tenth.
	Reserve = 1 << 30
	// reservedInodes is the same for inodes, which snapshots need.
	reservedInodes = 1024
	// A disk with less than this counts as full. It suffices for some entries of the Raft log and a small snapshot.
	leastFree, leastFreeInodes = 1 << 20, 4
	// watchInterval is how often Watch measures. The fastest disks take longer to fill the Reserve.
	watchInterval = 10 * time.Millisecond
)

// ErrNoSpace reports that a write would take from the reserve.
var ErrNoSpace = errors.New("not enough disk space")

// Usage describes a file system. Free excludes the blocks that only root may use. All fields are zero if
// the size is unknown, as on some FUSE file systems.
type Usage struct {
	Free, Total        int64
	FreeInodes, Inodes int64 // zero if the file system allocates them on demand
	RootFree           int64 // like Free, with the blocks that only root may use
}

// Measure returns the usage of the file system that holds dir, or that will when dir is created.
func Measure(dir string) (Usage, error) {
	usage, err := statfs(dir)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		return Measure(parent)
	}
	if IsUnmeasurable(err) {
		return Usage{}, nil
	}
	if err != nil {
		return Usage{}, fmt.Errorf("cannot measure the free space of %s: %w", dir, err)
	}
	return usage, nil
}

// IsUnmeasurable reports whether an error of statfs says nothing about the disk, because the file system
// lacks the call or a sandbox forbids it.
func IsUnmeasurable(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM)
}

// Check returns ErrNoSpace unless size more bytes in dir leave the reserve.
func Check(dir string, size int64) error { return check(dir, size, 1) }

// CheckUrgent is like Check for what an assigned child needs, such as its log. That may take half
// of the reserve, so children keep working on a disk that refuses new releases.
func CheckUrgent(dir string, size int64) error { return check(dir, size, 2) }

// CheckStart is like Check for the files without which an assigned child cannot start. Logs may have
// taken their half of the reserve by then, so it leaves only an eighth.
func CheckStart(dir string, size int64) error { return check(dir, size, 8) }

// IsFull reports whether this process has next to no space or inodes left in dir. It ignores the reserve, which
// is kept for the Raft log.
func IsFull(dir string) bool {
	u, err := Measure(dir)
	return err == nil && u.isFull(os.Geteuid() == 0)
}

func (u Usage) isFull(asRoot bool) bool {
	free := u.Free
	if asRoot {
		free = u.RootFree
	}
	return u.Total > 0 && free < min(leastFree, u.Total/100) || u.Inodes > 0 && u.FreeInodes < leastFreeInodes
}

// IsShort reports whether less than twice the reserve is free, so that caches should make room.
func IsShort(dir string) bool {
	u, err := Measure(dir)
	return err == nil && errors.Is(Check(dir, min(Reserve, u.Total/10)), ErrNoSpace)
}

func check(dir string, size, divisor int64) error {
	u, err := Measure(dir)
	switch reserve := min(Reserve, u.Total/10) / divisor; {
	case err != nil || u.Total == 0:
		return err
	case u.Free-size < reserve:
		return fmt.Errorf("%w: %s has %d MiB free, of which %d MiB are reserved", ErrNoSpace, dir, u.Free>>20, reserve>>20)
	case u.FreeInodes < min(reservedInodes, u.Inodes/10)/divisor:
		return fmt.Errorf("%w: %s has only %d free inodes", ErrNoSpace, dir, u.FreeInodes)
	}
	return nil
}

// Watch runs work whose writes cannot be checked one by one, such as another program. It returns
// ErrNoSpace if one of dirs lacks the reserve before, during or after the work, which it then cancels.
func Watch(ctx context.Context, dirs []string, work func(context.Context) error) error {
	return watch(ctx, dirs, func(dir string) error { return Check(dir, 0) }, work)
}

// WatchOptional is like Watch for work that may need no space at all, so it starts even on a full disk.
func WatchOptional(ctx context.Context, dirs []string, work func(context.Context) error) error {
	limits := map[string]func() error{}
	for _, dir := range dirs {
		limits[dir] = nextLimit(dir)
	}
	return watch(ctx, dirs, func(dir string) error { return limits[dir]() }, work)
}

// nextLimit returns the strictest check that dir passes now. Below the limit of CheckStart, half of the remaining
// space must stay free.
func nextLimit(dir string) func() error {
	for _, check := range []func(string, int64) error{Check, CheckStart} {
		if check(dir, 0) == nil {
			return func() error { return check(dir, 0) }
		}
	}
	const otherWrites = 1 << 20 // a loss of this size says nothing about the work
	before, _ := Measure(dir)   // the check reports an error
	floor := before.Free - max(before.Free/2, otherWrites)
	return func() error {
		if u, err := Measure(dir); err != nil || u.Free >= floor {
			return err
		}
		return CheckStart(dir, 0)
	}
}

func watch(ctx context.Context, dirs []string, check func(dir string) error, work func(context.Context) error) error {
	checkAll := func() (err error) {
		for _, dir := range dirs {
			err = cmp.Or(err, check(dir))
		}
		return err
	}
	full := checkAll()
	if full != nil {
		return full
	}
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer cancel()
		for full == nil {
			select {
			case <-ctx.Done():
				return
			case <-time.After(watchInterval):
				full = checkAll()
			}
		}
	})
	err := work(ctx)
	cancel()
	watcher.Wait()
	if full == nil {
		full = checkAll()
	}
	if full != nil {
		return full
	}
	return err
}
