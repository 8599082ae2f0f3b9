//go:build unix

package durable

import (
	"errors"
	"os"
	"syscall"
)

// LockDir waits for an exclusive lock on a directory, which lasts until release is called.
func LockDir(dir string) (release func() error, err error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(d.Fd()), syscall.LOCK_EX); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return nil, errors.Join(&os.PathError{Op: "lock", Path: dir, Err: err}, d.Close())
	}
	return d.Close, nil
}
