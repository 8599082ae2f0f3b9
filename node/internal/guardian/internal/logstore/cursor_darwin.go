package logstore

import (
	"fmt"
	"os"
	"syscall"
)

// cursorOf returns a cursor at the start of a file.
func cursorOf(f *os.File) (LogCursor, error) {
	info, err := f.Stat()
	if err != nil {
		return LogCursor{}, err
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return LogCursor{}, fmt.Errorf("%s has no inode", f.Name())
	}
	return LogCursor{Device: uint64(st.Dev), Inode: st.Ino, Born: st.Birthtimespec.Nano()}, nil
}
