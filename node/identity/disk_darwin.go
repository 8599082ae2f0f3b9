package identity

import "golang.org/x/sys/unix"

// fileSystem is not implemented on macOS.
func fileSystem(string) string { return "" }

// disk is not implemented on macOS.
func disk(uint64) string { return "" }

// bootID returns "" if the ID is unknown.
func bootID() string {
	id, _ := unix.Sysctl("kern.bootsessionuuid")
	return id
}
