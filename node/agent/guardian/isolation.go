//go:build linux

package guardian

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// check returns an error if this process cannot use the isolation mode.
func (i Isolation) check() error {
	switch i {
	case Group:
		return nil
	case PIDNamespace:
		if os.Geteuid() != 0 {
			return fmt.Errorf("exec.isolation: pid_namespace needs root; run supnode as root or set it to group")
		}
		return nil
	}
	return fmt.Errorf("exec.isolation: %q is not known; use group or pid_namespace", string(i))
}

// cloneFlags are the namespaces that the guardian is started in.
func (i Isolation) cloneFlags() uintptr {
	if i == PIDNamespace {
		return syscall.CLONE_NEWPID | syscall.CLONE_NEWNS
	}
	return 0
}

// enter runs in the guardian and mounts a private /proc for its PID namespace.
func (i Isolation) enter() error {
	if i != PIDNamespace {
		return nil
	}
	if os.Getpid() != 1 {
		return fmt.Errorf("the guardian is not the first process of its namespace")
	}
	// Mounts propagate from the host, but not back to it.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return os.NewSyscallError("mount slave", err)
	}
	return os.NewSyscallError("mount /proc", unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""))
}
