//go:build linux

// Package daemon is the guardian process. It forks, signals and reaps commands as the runner orders,
// and kills them when the lease timer fires or supnode exits.
package daemon

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// comm is the process name in the format of PR_SET_NAME.
var comm = [16]byte([]byte(wire.ProcessName + "\x00\x00\x00"))

func init() {
	if os.Getenv(wire.EnvGuardian) != "" {
		// Reserve the main thread for RunIfRequested.
		runtime.LockOSThread()
	}
}

// RunIfRequested runs the guardian and exits if the process was started as one.
func RunIfRequested() {
	isolation := os.Getenv(wire.EnvGuardian)
	if isolation == "" {
		return
	}
	unblockSignals()
	_ = unix.Prctl(unix.PR_SET_NAME, uintptr(unsafe.Pointer(&comm)), 0, 0, 0)
	os.Exit(run(isolation))
}

// unblockSignals re-executes the process with an empty signal mask if it inherited blocked signals.
// Go passes its initial mask to children, which would never receive their stop signal.
func unblockSignals() {
	var blocked, none unix.Sigset_t
	if unix.PthreadSigmask(unix.SIG_SETMASK, &none, &blocked) == nil && blocked != none {
		_ = syscall.Exec("/proc/self/exe", os.Args, os.Environ()) // best effort
	}
}

// raisePriority gives the calling thread the highest normal priority, so that load does not delay
// the fence. A real-time priority could starve the runtime threads that it waits for.
//
// Children do not inherit it. Nothing changes without CAP_SYS_NICE or if the operator has set a
// priority.
func raisePriority() {
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil || attr.Policy != unix.SCHED_NORMAL || attr.Nice != 0 {
		return
	}
	_ = unix.SchedSetAttr(0, &unix.SchedAttr{
		Policy: unix.SCHED_NORMAL, Nice: -20, Runtime: uint64(100 * time.Microsecond), Flags: unix.SCHED_FLAG_RESET_ON_FORK,
	}, 0)
}

// enterNamespace mounts a private /proc if the guardian has its own PID namespace.
func enterNamespace(isolation string) error {
	if isolation != wire.PIDNamespace {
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
