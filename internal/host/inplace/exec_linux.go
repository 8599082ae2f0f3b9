package inplace

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Supported reports whether a process can restart in place on this platform.
const Supported = true

// envHandover holds PID:FD, the process for which the handover is meant and its memory file.
const envHandover = "SUPNODE_HANDOVER"

// The handover is read before main runs, so that no child process inherits its descriptors.
var received, errReceived = func() (*Handover, error) {
	h, err := receive()
	if ownKeeper == nil || err != nil {
		return h, err
	}
	return ownKeeper.attach(h)
}()

// deathSignal is the main thread's parent death signal. It belongs to one thread, and the execve
// keeps only that of its caller.
var deathSignal = func() (signal int32) {
	if ownKeeper != nil {
		return int32(unix.SIGKILL)
	}
	_, _, _ = unix.Syscall(unix.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&signal)), 0)
	return signal
}()

// keepDeathSignal prepares the calling thread, which must be locked, for an execve.
func keepDeathSignal() error {
	return os.NewSyscallError("prctl", unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(deathSignal), 0, 0, 0))
}

// Received returns the handover of the previous binary, or nil after an ordinary start.
func Received() (*Handover, error) { return received, errReceived }

func receive() (*Handover, error) {
	var pid, fd int
	_, err := fmt.Sscanf(os.Getenv(envHandover), "%d:%d", &pid, &fd)
	os.Unsetenv(envHandover)
	if err != nil || pid != os.Getpid() {
		return nil, nil
	}
	file := os.NewFile(uintptr(fd), "handover")
	defer file.Close()
	data, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	if err != nil {
		return nil, fmt.Errorf("read the handover: %w", err)
	}
	h, err := Decode(data)
	if err == nil {
		setFlags(h.fds, unix.FD_CLOEXEC)
		reapChildren(h.GuardianPID)
	}
	return h, err
}

// reapChildren reaps the previous binary's other child processes when they exit. The execve has made
// them children of the main thread.
func reapChildren(guardian int) {
	children, _ := os.ReadFile(fmt.Sprintf("/proc/self/task/%d/children", os.Getpid()))
	for field := range strings.FieldsSeq(string(children)) {
		if pid, _ := strconv.Atoi(field); pid != guardian {
			if child, err := os.FindProcess(pid); err == nil {
				go func() { _, _ = child.Wait() }() // lives as long as the child
			}
		}
	}
}

// Exec replaces the process with a program that gets h from Received. It returns only if that fails.
func (h *Handover) Exec(path string, args, env []string) error {
	data, err := h.Encode()
	if err != nil {
		return err
	}
	fd, err := unix.MemfdCreate("handover", unix.MFD_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("memfd_create", err)
	}
	file := os.NewFile(uintptr(fd), "handover")
	defer file.Close()
	if _, err := file.Write(data); err != nil {
		return err
	}
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return os.NewSyscallError("getrlimit", err)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := keepDeathSignal(); err != nil {
		return err
	}
	syscall.ForkLock.RLock() // no fork may inherit the descriptors
	defer syscall.ForkLock.RUnlock()
	inherited := append([]int{fd}, h.fds...)
	if k := ownKeeper; k != nil {
		k.mu.Lock() // no frame may be cut off
		defer k.mu.Unlock()
		inherited, env = append(inherited, k.socket), append(env, fmt.Sprint(envKeeper, "=", k.pid))
	}
	setFlags(inherited, 0)
	defer setFlags(inherited, unix.FD_CLOEXEC)
	err = syscall.Exec(path, args, append(env, fmt.Sprintf("%s=%d:%d", envHandover, os.Getpid(), fd)))
	// Exec has undone the increase of the limit that Go makes at startup.
	return errors.Join(fmt.Errorf("execute %s: %w", path, err), unix.Setrlimit(unix.RLIMIT_NOFILE, &limit))
}

func setFlags(fds []int, flags int) {
	for _, fd := range fds {
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETFD, flags) // fails only if fd is not open
	}
}
