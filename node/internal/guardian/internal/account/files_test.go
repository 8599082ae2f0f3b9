//go:build linux

package account

import (
	"os"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

func TestChangeOwnersBesideAUserWhoDeletes(t *testing.T) {
	dir := t.TempDir()
	expect.NoError(t, os.MkdirAll(dir+"/cache/old", 0o755))
	expect.NoError(t, changeOwners(dir, func(*syscall.Stat_t) (uid, gid int) {
		expect.NoError(t, os.RemoveAll(dir+"/cache"))
		return os.Getuid(), os.Getgid()
	}))
}
