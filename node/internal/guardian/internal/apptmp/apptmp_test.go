//go:build linux

package apptmp

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// Any user of the host can take the name of the parent first.
func TestForeignParentIsNotUsed(t *testing.T) {
	machine.NeedOtherUsers(t)
	for name, plant := range map[string]func(path, elsewhere string) error{
		"directory": func(path, _ string) error { return os.Mkdir(path, 0o777) },
		"file":      func(path, _ string) error { return os.WriteFile(path, nil, 0o644) },
		"link":      func(path, elsewhere string) error { return os.Symlink(elsewhere, path) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := machine.MountTmpfs(t, t.TempDir(), "mode=1777")
			expect.NoError(t, unix.Mount("", dir, "", unix.MS_PRIVATE, ""))
			parent := filepath.Join(dir, parentName)
			expect.NoError(t, errors.Join(plant(parent, t.TempDir()), os.Lchown(parent, 4242, 4242)))

			expect.NoError(t, Mount([]string{dir, dir + "/missing"}, 7))
			expect.NoError(t, errors.Join(os.WriteFile(dir+"/export", nil, 0o644), unix.Unmount(dir, 0)))

			var stat unix.Stat_t
			if err := unix.Lstat(parent, &stat); err != nil || stat.Uid != 0 || stat.Mode != unix.S_IFDIR|0o700 {
				t.Errorf("the parent has the owner %d and the mode %o, %v; want a closed directory of root", stat.Uid, stat.Mode, err)
			}
			if _, err := os.Stat(Path(dir, 7) + "/export"); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestFullDirectoryIsStillReplaced(t *testing.T) {
	machine.NeedOtherUsers(t)
	dir := machine.MountTmpfs(t, t.TempDir(), "mode=1777,nr_inodes=2")
	expect.NoError(t, unix.Mount("", dir, "", unix.MS_PRIVATE, ""))
	expect.NoError(t, os.WriteFile(dir+"/of-the-host", nil, 0o644))
	if err := os.Mkdir(dir+"/more", 0o700); !errors.Is(err, unix.ENOSPC) {
		t.Skipf("needs a tmpfs that limits its inodes: %v", err)
	}

	expect.NoError(t, Mount([]string{dir}, 7))
	defer func() { expect.NoError(t, unix.Unmount(dir, 0)) }()

	if files, err := os.ReadDir(dir); len(files) != 0 || err != nil {
		t.Errorf("the app sees %v, %v, want an empty directory", files, err)
	}
	expect.NoError(t, os.WriteFile(dir+"/export", nil, 0o644))
}

func TestLiveSocketsDoNotAge(t *testing.T) {
	dir, err := os.MkdirTemp("", "") // the path of a socket is limited
	expect.NoError(t, err)
	t.Cleanup(func() { expect.NoError(t, os.RemoveAll(dir)) })
	own, lastMonth := Path(dir, 7), time.Now().AddDate(0, -1, 0)
	expect.NoError(t, os.MkdirAll(own, 0o700))
	for name, isLive := range map[string]bool{"php.sock": true, "stale.sock": false} {
		// As under a mount, the file is elsewhere than the path that the kernel has recorded.
		l, err := net.Listen("unix", filepath.Join(dir, name))
		expect.NoError(t, err)
		defer l.Close()
		file := filepath.Join(own, name)
		expect.NoError(t, errors.Join(os.Rename(l.Addr().String(), file), os.Chtimes(file, lastMonth, lastMonth)))
		if !isLive {
			l.Close()
		}

		expect.NoError(t, TouchSockets([]string{dir}))

		info, err := os.Stat(file)
		expect.NoError(t, err)
		if age := time.Since(info.ModTime()); (age < 24*time.Hour) != isLive {
			t.Errorf("%s has the age %v", name, age)
		}
	}
}
