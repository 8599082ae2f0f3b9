package machine

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// MountTmpfs creates dir and mounts a tmpfs with options such as "size=8m" on it until the test ends.
func MountTmpfs(t testing.TB, dir, options string) string {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		t.Skipf("a disk that can be filled needs root and mount(2): %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}
