package machine

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// CanMarkProcesses reports whether RLIMIT_LOCKS can be set, by which a node recognizes the orphans of a command.
func CanMarkProcesses() bool {
	var limit unix.Rlimit
	return unix.Getrlimit(unix.RLIMIT_LOCKS, &limit) == nil && unix.Setrlimit(unix.RLIMIT_LOCKS, &limit) == nil
}

// NeedProcessMarks skips the test unless CanMarkProcesses.
func NeedProcessMarks(t testing.TB) {
	t.Helper()
	if !CanMarkProcesses() {
		t.Skip("needs a kernel that can set RLIMIT_LOCKS")
	}
}

// NeedPidfds skips the test unless pidfd_open works.
func NeedPidfds(t testing.TB) {
	t.Helper()
	fd, err := unix.PidfdOpen(os.Getpid(), 0)
	if err != nil {
		t.Skip("needs pidfd_open of Linux 5.3: ", err)
	}
	unix.Close(fd)
}

// NeedBirthTimes skips the test unless the file system of dir records when a file was created.
func NeedBirthTimes(t testing.TB, dir string) {
	t.Helper()
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_BTIME, &s); err != nil || s.Mask&unix.STATX_BTIME == 0 || s.Btime.Sec == 0 {
		t.Skip("needs statx and a file system with birth times")
	}
}
