package machine

import (
	"os"

	"golang.org/x/sys/unix"
)

// KeepTempDirsInMemory makes t.TempDir use /dev/shm, if that has room and allows executables.
// Creating a file on a disk can take seconds while the compiler's output is written back.
func KeepTempDirsInMemory() {
	const dir, room = "/dev/shm", 2 << 30
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) == nil && fs.Flags&unix.ST_NOEXEC == 0 && fs.Bavail*uint64(fs.Bsize) >= room && unix.Access(dir, unix.W_OK) == nil {
		os.Setenv("GOTMPDIR", dir)
	}
}
