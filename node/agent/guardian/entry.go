//go:build linux

package guardian

import (
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// envGuardian makes a process run as the guardian. Its value is the isolation mode.
const envGuardian = "EXEC_GUARDIAN"

// envRunRecord holds the path of the run record, which the guardian removes when it exits.
const envRunRecord = envGuardian + "_NOTE"

// comm is guardianName in the format of PR_SET_NAME.
var comm = [16]byte([]byte(guardianName + "\x00\x00\x00"))

// entered records that main called RunIfGuardian, so this binary can serve as a guardian.
var entered atomic.Bool

func init() {
	if os.Getenv(envGuardian) != "" {
		// Reserve the main thread for RunIfGuardian.
		runtime.LockOSThread()
	}
}

// RunIfGuardian runs the guardian and exits if the process was started as one. Otherwise it returns
// immediately. A program that uses [Start] must call it first in main.
func RunIfGuardian() {
	entered.Store(true)
	isolation := os.Getenv(envGuardian)
	if isolation == "" {
		return
	}
	unblockSignals()
	_ = unix.Prctl(unix.PR_SET_NAME, uintptr(unsafe.Pointer(&comm)), 0, 0, 0)
	os.Exit(runGuardian(Isolation(isolation)))
}

// unblockSignals re-executes the process with an empty signal mask if it inherited blocked signals.
// Go passes its initial mask to children, which would never receive their stop signal.
func unblockSignals() {
	var blocked, none unix.Sigset_t
	if unix.PthreadSigmask(unix.SIG_SETMASK, &none, &blocked) == nil && blocked != none {
		_ = syscall.Exec("/proc/self/exe", os.Args, os.Environ()) // best effort
	}
}
