package inplace

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// envKeeper holds the PID of a node's keeper.
	envKeeper = "SUPNODE_KEEPER"
	// A node gets the socket to its keeper as keeperFD, and is executed through programFD.
	keeperFD, programFD = 3, 4

	noSignal, receiveCloseOnExec = unix.MSG_NOSIGNAL, unix.MSG_CMSG_CLOEXEC
)

// BecomeKeeper replaces the process with a keeper, which starts the program again as its child. It returns
// only if that fails.
func BecomeKeeper() error {
	fd, err := unix.PidfdOpen(os.Getpid(), 0) // a guardian that is not the node's child is watched through one
	if err != nil {
		return os.NewSyscallError("pidfd_open", err)
	}
	unix.Close(fd)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := keepDeathSignal(); err != nil {
		return err
	}
	return syscall.Exec("/proc/self/exe", append([]string{keeperName}, os.Args...), os.Environ())
}

var ownKeeper = findKeeper()

// OwnKeeper returns the keeper of this process, or nil.
func OwnKeeper() *Keeper { return ownKeeper }

// findKeeper runs on the main thread, before any child process could inherit the link.
func findKeeper() *Keeper {
	pid, err := strconv.Atoi(os.Getenv(envKeeper))
	os.Unsetenv(envKeeper)
	if err != nil {
		return nil
	}
	// The keeper has asked for this too, but executing a file with capabilities clears it.
	_ = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0)
	if os.Getppid() != pid {
		fmt.Fprintln(os.Stderr, "supnode: the keeper has exited")
		os.Exit(1)
	}
	unix.CloseOnExec(keeperFD)
	return &Keeper{pid: pid, socket: keeperFD, stale: map[string]bool{}}
}

// attach begins the records of this process. h is the handover of a restart in place, or nil. It returns the
// handover to continue from.
func (k *Keeper) attach(h *Handover) (_ *Handover, err error) {
	if h != nil {
		k.update(frame{Begin: true})
	} else {
		unix.Close(programFD)
		_ = os.WriteFile("/proc/self/comm", []byte(filepath.Base(os.Args[0])), 0) // it is the number of programFD
		if h, err = k.inherit(); err != nil {
			return nil, fmt.Errorf("read the records of the previous process: %w", err)
		}
	}
	program, err := openProgram()
	if err != nil {
		return nil, err
	}
	defer unix.Close(program)
	k.Record(programRecord, func(h *Handover) { h.KeepFD(program) })
	return h, nil
}

// openProgram opens the running binary, which need not be readable.
func openProgram() (int, error) {
	fd, err := unix.Open("/proc/self/exe", unix.O_PATH|unix.O_CLOEXEC, 0)
	return fd, os.NewSyscallError("open /proc/self/exe", err)
}
