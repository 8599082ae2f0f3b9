package machine

import (
	"os"

	"golang.org/x/sys/unix"
)

// MemoryDir returns /dev/shm if that has room and allows executables, and otherwise "", which os.MkdirTemp
// takes for the usual directory. A write to a disk can take seconds while the compiler's output is written back.
// The stage "timing" always gets "", because it judges nodes on a real disk.
func MemoryDir() string {
	if Timing {
		return ""
	}
	const dir, room = "/dev/shm", 2 << 30
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) == nil && fs.Flags&unix.ST_NOEXEC == 0 && fs.Bavail*uint64(fs.Bsize) >= room && unix.Access(dir, unix.W_OK) == nil {
		return dir
	}
	return ""
}

// KeepTempDirsInMemory makes t.TempDir use MemoryDir.
func KeepTempDirsInMemory() {
	if dir := MemoryDir(); dir != "" {
		os.Setenv("GOTMPDIR", dir)
	}
}
