package durable

import (
	"os"

	"golang.org/x/sys/unix"
)

// SyncFileSystem writes out the file system that holds f. From Linux 5.8 on, it reports the writes that have
// failed since f was opened.
func SyncFileSystem(f *os.File) error { return os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd()))) }

// CanSyncFileSystem reports whether SyncFileSystem can replace a sync of each file. FUSE does not pass it on.
func CanSyncFileSystem(f *os.File) bool {
	var st unix.Statfs_t
	return unix.Fstatfs(int(f.Fd()), &st) == nil && st.Type != unix.FUSE_SUPER_MAGIC
}
