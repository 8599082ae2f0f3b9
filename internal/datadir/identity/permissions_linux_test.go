package identity

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

const groupWritable = "is writable by other users (mode 0775)"

// makeDir creates a directory whose mode does not depend on the umask.
func makeDir(t *testing.T, path string, mode fs.FileMode) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(path, mode), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
	return path
}

// publicDir returns a directory without a private ancestor. It avoids TMPDIR, which may be private.
func publicDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "supnode-test-")
	if err != nil {
		t.Skip("needs a writable /tmp: ", err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return makeDir(t, dir, 0o755)
}

// needMountIDs skips the test if no ancestor can be proven private.
func needMountIDs(t *testing.T) {
	t.Helper()
	machine.NeedCommand(t, "mount IDs", "grep", "mnt_id", "/proc/self/fdinfo/0")
}

func TestGroupWritableTempDirIsAccepted(t *testing.T) {
	needMountIDs(t)
	dir := makeDir(t, t.TempDir(), 0o775)
	open(t, dir)
	if _, err := Check(dir, "n1"); err != nil {
		t.Errorf("the check before a restart: %v", err)
	}
}

// The default ACL of /tmp in GitHub Codespaces gives directories the mode 0756.
func TestWritePermissionWithoutSearchIsAccepted(t *testing.T) {
	for _, mode := range []fs.FileMode{0o756, 0o760, 0o722} {
		open(t, makeDir(t, publicDir(t), mode))
	}
	for _, mode := range []fs.FileMode{0o703, 0o730, 0o776} {
		refused(t, makeDir(t, publicDir(t), mode), "is writable by other users")
	}
}

func TestGroupWritableDirectoryNeedsAPrivateAncestor(t *testing.T) {
	needMountIDs(t)
	ancestor := publicDir(t)
	parent := makeDir(t, ancestor+"/parent", 0o775)
	dir := makeDir(t, parent+"/data", 0o775)
	for _, mode := range []fs.FileMode{0o755, 0o750, 0o710, 0o701} {
		makeDir(t, ancestor, mode)
		refused(t, dir, groupWritable, "chmod 700")
	}
	makeDir(t, ancestor, 0o700)
	open(t, dir)
	refused(t, makeDir(t, parent+"/world", 0o757), "is writable by other users (mode 0757)")
}

func TestPrivateAncestorIsFoundAfterResolvingLinks(t *testing.T) {
	needMountIDs(t)
	public, private := publicDir(t), t.TempDir()
	exposed := makeDir(t, public+"/data", 0o775)
	hidden := makeDir(t, private+"/data", 0o775)
	if err := errors.Join(os.Symlink(exposed, private+"/link"), os.Symlink(hidden, public+"/link")); err != nil {
		t.Fatal(err)
	}
	open(t, public+"/link")
	refused(t, private+"/link", groupWritable)
	t.Chdir(private + "/link")
	refused(t, ".", groupWritable)
}

func TestAncestorOfAnotherUserIsNotPrivate(t *testing.T) {
	machine.NeedOtherUsers(t)
	ancestor := makeDir(t, publicDir(t), 0o700)
	dir := makeDir(t, ancestor+"/data", 0o775)
	if err := os.Chown(ancestor, os.Geteuid()+1, -1); err != nil {
		t.Fatal(err)
	}
	refused(t, dir, groupWritable)
}

func TestPrivateAncestorDoesNotProtectABindMount(t *testing.T) {
	public := publicDir(t)
	source := makeDir(t, public+"/source", 0o775)
	private := makeDir(t, public+"/private", 0o700)
	target := makeDir(t, private+"/target", 0o700)
	if err := unix.Mount(source, target, "", unix.MS_BIND, ""); err != nil {
		t.Skip("needs root and mount(2): ", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(target, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	dir := makeDir(t, target+"/data", 0o775)
	refused(t, target, groupWritable)
	refused(t, dir, groupWritable)

	makeDir(t, target, 0o700) // the root of the mount is on every path to dir
	open(t, dir)
}
