// Package fdtable sizes the process's table of file descriptors in advance.
//
// Linux doubles the table when it is full, starting from 64 entries. In a process with several threads,
// each doubling waits for an RCU grace period, which takes 10 to 25 ms, and no thread can open a file
// meanwhile. A new leader would stall several times while its agents connect, and so would a node that
// takes over the commands of another.
package fdtable

import "golang.org/x/sys/unix"

// size is enough for a few thousand agents or commands. It takes 64 KiB of kernel memory, and a fork
// copies only the part that is in use.
const size = 8192

// Grow enlarges the table, which never shrinks. It blocks for one grace period, but does not delay other
// threads while their descriptors fit into the old table. A failure only leaves the table as it was.
func Grow() {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return
	}
	if fd, err := unix.FcntlInt(uintptr(unix.Stderr), unix.F_DUPFD_CLOEXEC, int(min(limit.Cur, size))-1); err == nil {
		unix.Close(fd)
	}
}
