package guardian

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	"github.com/supnode/supnode/test/machine"
)

// An app has another account on each host, but the user of a container stays the same.
func TestSharedVolumeFollowsItsAppToAnotherAccount(t *testing.T) {
	machine.NeedOtherUsers(t)
	const before, after, container = 60801, 60802, 999
	r := &Runner{config: Config{pool: new(account.Pool)}}
	who := &account.Credentials{UID: after, GID: after, Groups: []uint32{0}} // the group of that pool
	volume := func(owner int) string {
		dir := t.TempDir()
		err := errors.Join(os.Chmod(dir, 0o755), os.Chown(dir, owner, owner))
		for name, id := range map[string]int{"/upload": before, "/cache": container} {
			err = errors.Join(err, os.WriteFile(dir+name, nil, 0o644), os.Chown(dir+name, id, id))
		}
		if err != nil {
			t.Fatal(err)
		}
		return dir
	}

	dir := volume(before)
	if err := r.ownVolume(Program{}, "data", dir, who, true); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]uint32{"": after, "/upload": after, "/cache": container} {
		file := must(os.Stat(dir + name)).Sys().(*syscall.Stat_t)
		if file.Uid != want || file.Gid != want {
			t.Errorf("data%s belongs to %d:%d, want %d", name, file.Uid, file.Gid, want)
		}
	}
	err := r.ownVolume(Program{}, "data", volume(container), who, true)
	if err == nil || !strings.Contains(err.Error(), "belongs to user 999") {
		t.Errorf("the volume of a container gave %v, want a refusal", err)
	}
}
