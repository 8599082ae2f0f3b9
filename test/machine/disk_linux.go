package machine

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// The ioctls that freeze and thaw a file system.
const (
	fifreeze = 0xC0045877
	fithaw   = 0xC0045878
)

const diskSize = 256 << 20

// ErrNoDisk means that this machine cannot provide a Disk.
var ErrNoDisk = errors.New("a test disk needs root, mkfs.ext4 and a loop device")

// Disk is a small file system of its own, whose writes can be blocked.
type Disk struct {
	dir   string
	root  *os.File
	image *os.File // of the loop device
}

// MountDisk creates dir and mounts an empty Disk on it.
func MountDisk(dir string) (*Disk, error) {
	return mountImage(dir, func(image *os.File) error {
		if err := image.Truncate(diskSize); err != nil {
			return err
		}
		return runDiskTool("mkfs.ext4", "-q", image.Name())
	})
}

// MountAfterPowerLoss stops the file system without flushing it, and mounts a copy of what is left on dir.
func (d *Disk) MountAfterPowerLoss(dir string) (*Disk, error) {
	const shutdown, noLogFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN and its flag
	if err := unix.IoctlSetPointerInt(int(d.root.Fd()), shutdown, noLogFlush); err != nil {
		return nil, os.NewSyscallError("ioctl", err)
	}
	return mountImage(dir, func(image *os.File) error {
		_, err := io.Copy(image, io.NewSectionReader(d.image, 0, diskSize))
		return err
	})
}

// mountImage mounts the file system that fill writes.
func mountImage(dir string, fill func(image *os.File) error) (*Disk, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	image, err := os.CreateTemp(filepath.Dir(dir), "supnode-disk-") // in memory if dir is
	if err != nil {
		return nil, err
	}
	defer os.Remove(image.Name()) // the loop device keeps it open
	if err = fill(image); err == nil {
		err = runDiskTool("mount", "-o", "loop", image.Name(), dir)
	}
	if err != nil {
		return nil, errors.Join(err, image.Close())
	}
	root, err := os.Open(dir) // keeps the ioctls away from any other file system
	if err != nil {
		return nil, errors.Join(err, image.Close(), unix.Unmount(dir, unix.MNT_DETACH))
	}
	return &Disk{dir, root, image}, nil
}

func runDiskTool(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s: %w: %s", ErrNoDisk, name, err, out)
	}
	return nil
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
	return errors.Join(d.Thaw(), d.root.Close(), d.image.Close(), unix.Unmount(d.dir, unix.MNT_DETACH))
}
