package identity

import (
	"io/fs"
	"os"
	"syscall"

	"github.com/supnode/supnode/internal/host/fileperm"
)

// writableByOthers reports whether the mode of dir lets other users change it. The group's permission
// has no effect if its members cannot reach dir, as with a test's TempDir under the umask 002.
func writableByOthers(dir string, mode fs.FileMode) bool {
	write := fileperm.WriteBits(mode)
	if write&0o002 != 0 {
		return true
	}
	return write&0o020 != 0 && !hasPrivateAncestor(dir)
}

// hasPrivateAncestor reports whether a private directory lies above dir on the same mount. One beyond
// the mount protects nothing, because the same files can be mounted elsewhere too.
func hasPrivateAncestor(dir string) bool {
	mount := mountID(dir)
	child, err := os.Stat(dir)
	if err != nil || mount == "" {
		return false
	}
	for {
		dir += "/.." // unlike filepath.Dir, the kernel finds the parent of a link's target
		parent, err := os.Stat(dir)
		if err != nil || mountID(dir) != mount {
			return false
		}
		if os.SameFile(parent, child) { // the root is its own parent
			return false
		}
		if isPrivate(parent) {
			return true
		}
		child = parent
	}
}

// isPrivate reports whether only this process's user can enter a directory.
func isPrivate(dir fs.FileInfo) bool {
	owner := int(dir.Sys().(*syscall.Stat_t).Uid)
	return owner == os.Geteuid() && dir.Mode().Perm() == 0o700
}
