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

func TestFilesOfAnAppFollowItInAVolumeOfAnotherUser(t *testing.T) {
	machine.NeedOtherUsers(t)
	const before, after, container = 60801, 60802, 999
	r := &Runner{config: Config{pool: new(account.Pool)}}
	who := &account.Credentials{UID: after, GID: after, Groups: []uint32{0}} // the group of that pool
	for _, top := range []int{0, container} {
		dir := t.TempDir()
		err := errors.Join(os.Chmod(dir, 0o777), os.Chown(dir, top, top))
		for name, id := range map[string]int{"/upload": before, "/cache": container, "/tool": after} {
			err = errors.Join(err, os.WriteFile(dir+name, nil, 0o644), os.Chown(dir+name, id, id))
		}
		err = errors.Join(err, os.Chmod(dir+"/tool", 0o755|os.ModeSetuid))
		if err := errors.Join(err, r.ownVolume(Program{}, "data", dir, who, true)); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]int{"": top, "/upload": after, "/cache": container} {
			file := must(os.Stat(dir + name)).Sys().(*syscall.Stat_t)
			if int(file.Uid) != want || int(file.Gid) != want {
				t.Errorf("in a volume of user %d, data%s belongs to %d:%d, want %d", top, name, file.Uid, file.Gid, want)
			}
		}
		if mode := must(os.Stat(dir + "/tool")).Mode(); mode&os.ModeSetuid == 0 {
			t.Errorf("a file that already had its owner has the mode %v, want it to keep setuid", mode)
		}
	}
}
