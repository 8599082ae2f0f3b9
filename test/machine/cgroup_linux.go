package machine

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// TempCgroup creates a cgroup v2 directory that is removed with its descendants when the test
// ends. It skips the test if that is not possible.
func TempCgroup(t testing.TB) string {
	t.Helper()
	mount := "/sys/fs/cgroup"
	if _, err := os.Stat(mount + "/cgroup.controllers"); err != nil {
		mount += "/unified" // a host that also mounts cgroup v1
	}
	dir, err := os.MkdirTemp(mount, "supnode-test-")
	if err != nil {
		t.Skip("needs write access to a cgroup v2 mount: ", err)
	}
	t.Cleanup(func() {
		var dirs []string
		_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, path)
			}
			return nil
		})
		for _, path := range slices.Backward(dirs) {
			if err := unix.Rmdir(path); err != nil {
				t.Errorf("remove cgroup %s: %v", path, err)
			}
		}
	})
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}
