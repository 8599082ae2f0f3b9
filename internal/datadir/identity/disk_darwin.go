package identity

import "golang.org/x/sys/unix"

// fileSystem is not implemented on macOS.
func fileSystem(string) string { return "" }

// disk is not implemented on macOS.
func disk(uint64) string { return "" }

// mountID identifies the mount that holds path. It returns "" if the mount is unknown.
func mountID(path string) string {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return ""
	}
	return unix.ByteSliceToString(st.Mntonname[:])
}

// bootID returns "" if the ID is unknown.
func bootID() string {
	id, _ := unix.Sysctl("kern.bootsessionuuid")
	return id
}
