//go:build linux

package proc

import (
	"errors"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// stopWithin bounds the wait for a traced thread to stop.
const stopWithin = 2 * time.Second

// UnblockHandled unblocks a signal in the main thread of a process, if it is pending and has a handler.
// A process that reads blocked signals with sigwait or signalfd has none, and is left alone.
func UnblockHandled(pid int, s unix.Signal) error {
	bit := uint64(1) << (s - 1)
	status, _ := os.ReadFile(Path(pid, "status"))
	for _, key := range []string{"ShdPnd", "SigBlk", "SigCgt"} {
		if !hasSignal(status, key, s) {
			return nil
		}
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // after a failure, the exit of the thread detaches it
		err := clearSigmask(pid, bit)
		if err == nil {
			runtime.UnlockOSThread()
		}
		result <- err
	}()
	return <-result
}

func clearSigmask(pid int, bits uint64) error {
	if err := unix.PtraceSeize(pid); err != nil {
		return os.NewSyscallError("ptrace", err)
	}
	var status unix.WaitStatus
	err := unix.PtraceInterrupt(pid)
	for got, end := 0, time.Now().Add(stopWithin); err == nil && got != pid; time.Sleep(time.Millisecond) {
		if got, err = unix.Wait4(pid, &status, unix.WALL|unix.WNOHANG, nil); got == 0 && time.Now().After(end) {
			return errors.New("the process did not stop")
		}
	}
	var mask uint64
	access := func(request uintptr) {
		if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, request, uintptr(pid), unsafe.Sizeof(mask),
			uintptr(unsafe.Pointer(&mask)), 0, 0); errno != 0 {
			err = errno
		}
	}
	if access(unix.PTRACE_GETSIGMASK); err == nil {
		mask &^= bits
		access(unix.PTRACE_SETSIGMASK)
	}
	var intercepted unix.Signal
	if status>>16 == 0 { // it stopped for a signal, which must be passed on
		intercepted = status.StopSignal()
	}
	if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_DETACH, uintptr(pid), 0, uintptr(intercepted), 0, 0); errno != 0 {
		err = errno
	}
	return os.NewSyscallError("ptrace", err)
}
