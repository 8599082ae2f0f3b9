package machine

import (
	"errors"
	"fmt"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"
)

// The ioctls that freeze and thaw a file system.
const (
	fifreeze = 0xC0045877
	fithaw   = 0xC0045878
)

// ErrNoDisk means that this machine cannot provide a Disk.
var ErrNoDisk = errors.New("a disk that can stall needs root, mkfs.ext4 and a loop device")

// Disk is a small file system of its own, whose writes can be blocked.
type Disk struct {
	dir  string
	root *os.File
}

// MountDisk creates dir and mounts an empty Disk on it.
func MountDisk(dir string) (*Disk, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	image, err := os.CreateTemp("", "supnode-disk-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(image.Name()) // the loop device keeps it open
	if err := errors.Join(image.Truncate(256<<20), image.Close()); err != nil {
		return nil, err
	}
	for _, c := range [][]string{{"mkfs.ext4", "-q", image.Name()}, {"mount", "-o", "loop", image.Name(), dir}} {
		if out, err := exec.Command(c[0], c[1:]...).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%w: %s: %w: %s", ErrNoDisk, c[0], err, out)
		}
	}
	root, err := os.Open(dir) // keeps the ioctls away from any other file system
	if err != nil {
		return nil, errors.Join(err, unix.Unmount(dir, unix.MNT_DETACH))
	}
	return &Disk{dir, root}, nil
}

// Freeze blocks all writes until Thaw.
func (d *Disk) Freeze() error { return d.ioctl(fifreeze) }

// Thaw lets writes continue. It does nothing unless the disk is frozen.
func (d *Disk) Thaw() error {
	if err := d.ioctl(fithaw); !errors.Is(err, unix.EINVAL) {
		return err
	}
	return nil
}

func (d *Disk) ioctl(request uint) error {
	return os.NewSyscallError("ioctl", unix.IoctlSetInt(int(d.root.Fd()), request, 0))
}

// Close thaws and discards the disk.
func (d *Disk) Close() error {
	return errors.Join(d.Thaw(), d.root.Close(), unix.Unmount(d.dir, unix.MNT_DETACH))
}
