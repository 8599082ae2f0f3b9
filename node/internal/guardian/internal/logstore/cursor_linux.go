package logstore

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// cursorOf returns a cursor at the start of a file.
func cursorOf(f *os.File) (LogCursor, error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return LogCursor{}, err
	}
	var s unix.Statx_t
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_INO|unix.STATX_BTIME, &s)
	})
	if err != nil || failed != nil { // statx needs Linux 4.11, and older seccomp profiles forbid it
		return cursorWithoutBirthTime(f)
	}
	c := LogCursor{Device: unix.Mkdev(s.Dev_major, s.Dev_minor), Inode: s.Ino}
	if s.Mask&unix.STATX_BTIME != 0 {
		c.Born = s.Btime.Sec*int64(time.Second) + int64(s.Btime.Nsec)
	}
	return c, nil
}

func cursorWithoutBirthTime(f *os.File) (LogCursor, error) {
	info, err := f.Stat()
	if err != nil {
		return LogCursor{}, err
	}
	s := info.Sys().(*syscall.Stat_t)
	return LogCursor{Device: uint64(s.Dev), Inode: s.Ino}, nil
}
