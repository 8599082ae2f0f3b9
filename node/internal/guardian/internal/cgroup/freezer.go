//go:build linux

package cgroup

import (
	"errors"
	"math"
	"sync"
	"unsafe"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// ForPausing creates the cgroup of a command that has no limits, so that it can be frozen. It returns nil if
// that is not possible, because the command can run without one.
func (g *Tree) ForPausing() *Group {
	if g.dir == "" || !canStartInCgroup() {
		return nil
	}
	c, err := g.Create("pausable", sup.Limits{})
	if err != nil {
		g.log.Warn("cannot create a cgroup, so backups cannot pause the command", "error", err)
	}
	return c
}

// canStartInCgroup reports whether clone3 supports CLONE_INTO_CGROUP, which needs Linux 5.7 and a seccomp
// filter that allows it. Only then does it reject the descriptor, which is above the kernel's limit.
var canStartInCgroup = sync.OnceValue(func() bool {
	args := [11]uint64{0: unix.CLONE_INTO_CGROUP, 10: math.MaxInt32} // struct clone_args
	_, _, errno := unix.RawSyscall(unix.SYS_CLONE3, uintptr(unsafe.Pointer(&args)), unsafe.Sizeof(args), 0)
	return errors.Is(errno, unix.EBADF)
})

// SetFrozen freezes or thaws the cgroup that is open as dir. Freezing takes effect a little later; see
// Group.Stopped.
func SetFrozen(dir int, frozen bool) error {
	fd, err := unix.Openat(dir, "cgroup.freeze", unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	value := "0"
	if frozen {
		value = "1"
	}
	_, err = unix.Write(fd, []byte(value))
	return err
}

// Stopped reports whether every process in and below the cgroup is frozen.
func (c *Group) Stopped() bool { return c.count("cgroup.events", "frozen") > 0 }
