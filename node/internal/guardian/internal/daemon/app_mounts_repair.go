//go:build linux

package daemon

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/node/internal/guardian/internal/apptmp"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

const passwdFile, groupFile = "/etc/passwd", "/etc/group"

// MountStamp changes whenever the host may have broken the mounts of a command.
type MountStamp string

// StampMounts returns the current MountStamp.
func StampMounts() MountStamp {
	var stamp []byte
	for _, path := range append(apptmp.Parents(), passwdFile, groupFile) {
		var stat unix.Stat_t
		_ = unix.Stat(path, &stat) // a missing file counts too
		stamp = fmt.Append(stamp, stat.Ino, stat.Ctim)
	}
	return MountStamp(stamp)
}

// Damage lists the mounts that a process may have lost.
type Damage struct {
	pid, guardian int
	deleted       []string // temporary directories
	detached      []string // databases for which it sees the host's file
}

// FindDamage examines a child of the guardian.
func FindDamage(pid, guardian int) Damage {
	d, root := Damage{pid: pid, guardian: guardian}, proc.Path(pid, "root")
	for _, dir := range apptmp.Dirs() {
		if apptmp.IsDeleted(root + dir) {
			d.deleted = append(d.deleted, dir)
		}
	}
	for _, file := range []string{passwdFile, groupFile} {
		if isSameFile(root+file, file) {
			d.detached = append(d.detached, file)
		}
	}
	return d
}

// IsEmpty reports whether there is nothing to repair.
func (d Damage) IsEmpty() bool { return len(d.deleted)+len(d.detached) == 0 }

// Repair makes those of the lost mounts again that m asks for.
func (d Damage) Repair(m *wire.Mounts, uid uint32) error {
	if len(d.deleted) == 0 && m.Passwd == "" {
		return nil
	}
	namespace, err := unix.Open(proc.Path(d.pid, "ns/mnt"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENOENT) { // it has exited
		return nil
	} else if err != nil {
		return os.NewSyscallError("open the mount namespace", err)
	}
	defer unix.Close(namespace)
	// In a user namespace of its own, which it can never leave, the process could have redirected every path.
	isConfined := isSameFile(proc.Path(d.pid, "ns/user"), proc.Path(d.guardian, "ns/user"))
	if !isConfined || isSameFile(fmt.Sprint("/proc/self/fd/", namespace), proc.Path(d.guardian, "ns/mnt")) {
		return nil
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // for good, because the thread no longer shares its working directory
		result <- d.repairIn(namespace, m, uid)
	}()
	return <-result
}

func (d Damage) repairIn(namespace int, m *wire.Mounts, uid uint32) error {
	origin, err := saveMounts()
	defer origin.close()
	if err != nil {
		return err
	}
	defer func() { _ = origin.enter() }() // the runtime keeps the thread if it is the main one
	// The /proc of that namespace may not show this thread.
	fds, err := unix.Open(apptmp.OwnDescriptors, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fds)
	if err := unix.Setns(namespace, unix.CLONE_NEWNS); err != nil {
		return os.NewSyscallError("setns", err)
	}
	if err := unix.Fchdir(fds); err != nil {
		return os.NewSyscallError("fchdir", err)
	}
	for file, own := range map[string]string{passwdFile: m.Passwd, groupFile: m.Group} {
		if own != "" && slices.Contains(d.detached, file) {
			err = errors.Join(err, bind(own, file))
		}
	}
	for _, dir := range d.deleted {
		err = errors.Join(err, apptmp.Remount(dir, uid, "."))
	}
	return err
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
