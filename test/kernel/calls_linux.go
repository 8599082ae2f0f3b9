package kernel

import (
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// FailCalls makes system calls fail with errno in the test's goroutine, and in the processes that this
// goroutine starts. Those with a parent death signal get it when the test ends.
func FailCalls(t *testing.T, errno unix.Errno, calls ...uint32) {
	t.Helper()
	runtime.LockOSThread() // never unlocked, so the thread and its filter end with the test
	if _, err := filterCalls(unix.SECCOMP_RET_ERRNO|uint32(errno), 0, calls...); err != nil {
		t.Skipf("needs a seccomp filter for one thread: %v", err)
	}
}

// filterCalls applies a seccomp action to some system calls of the calling thread, and returns the
// result of seccomp(2).
func filterCalls(action uint32, flags uintptr, calls ...uint32) (int, error) {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the number of the system call
	for _, call := range calls {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: action})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	result, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return int(result), nil
}
