package store

import (
	"os"

	"golang.org/x/sys/unix"
)

// scratchFile returns a file without a name. It is in memory, so it needs no space beside the log.
func scratchFile() (*os.File, error) {
	fd, err := unix.MemfdCreate("copy", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), "copy"), nil
}
