//go:build linux

// Package apptmp gives each app temporary directories of its own. They are subdirectories of the host's, below a
// closed parent, so they share the host's space and cleaning.
package apptmp

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Dirs lists the host's temporary directories.
func Dirs() []string { return []string{"/tmp", "/var/tmp", "/dev/shm"} }

const (
	parentName = "supnode-apps"
	// standInOptions are those of the tmpfs that stands in for a directory on a full file system.
	standInOptions = "mode=1777,size=64m,nr_inodes=16k"
)

// OwnDescriptors is the directory through which a thread names its descriptors.
const OwnDescriptors = "/proc/thread-self/fd"

// Parents lists the directories that hold those of the apps.
func Parents() (parents []string) {
	for _, dir := range Dirs() {
		parents = append(parents, filepath.Join(dir, parentName))
	}
	return parents
}

// Path returns where the host has the directory that a user sees as dir.
func Path(dir string, uid uint32) string { return filepath.Join(dir, parentName, fmt.Sprint(uid)) }

// Contains reports whether path is below a directory.
func Contains(dir, path string) bool { return strings.HasPrefix(filepath.Clean(path), dir+"/") }

// CleaningRules returns the lines of tmpfiles.d with which systemd ages only the contents of the directories.
func CleaningRules() string {
	var rules strings.Builder
	for _, parent := range Parents() {
		fmt.Fprintf(&rules, "X %s\nX %[1]s/*\n", parent)
	}
	return rules.String()
}

// Mount replaces dirs with those of a user, in the mount namespace of the calling thread. It skips a directory that
// the host lacks or that is read-only. Where there is no room for the user's directory, the namespace gets a small
// one in memory, so that a full /tmp keeps no command from starting.
func Mount(dirs []string, uid uint32) error { return mount(dirs, uid, OwnDescriptors) }

// IsDeleted reports whether dir is a mount of a directory that the host has deleted. It follows no link, because that
// may lead into a directory of the app.
func IsDeleted(dir string) bool {
	var stat unix.Stat_t
	return unix.Lstat(dir, &stat) == nil && stat.Nlink == 0
}

// Remount replaces such a mount. descriptors is a path to OwnDescriptors.
func Remount(dir string, uid uint32, descriptors string) (err error) {
	for IsDeleted(dir) { // it has a second mount if another directory is a link to it
		if err := unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
			return &os.PathError{Op: "unmount", Path: dir, Err: err}
		}
	}
	const attempts = 3 // the host may still be deleting
	for range attempts {
		if err = mount([]string{dir}, uid, descriptors); err == nil {
			return nil
		}
	}
	return errors.Join(err, mountStandIn(dir)) // the app must not keep the host's directory
}

func mountStandIn(target string) error {
	return unix.Mount("tmpfs", target, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, standInOptions)
}

func mount(dirs []string, uid uint32, descriptors string) error {
	type pair struct{ source, target int }
	var pairs []pair
	var full []int
	// One directory may be a link into another, where the app could redirect a later lookup.
	for _, dir := range dirs {
		target, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if errors.Is(err, unix.ENOENT) {
			continue
		} else if err != nil {
			return &os.PathError{Op: "open", Path: dir, Err: err}
		}
		defer unix.Close(target)
		source, err := openOwn(target, uid)
		if errors.Is(err, unix.EROFS) {
			continue
		} else if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
			full = append(full, target)
			continue
		} else if err != nil {
			return &os.PathError{Op: "create", Path: Path(dir, uid), Err: err}
		}
		defer unix.Close(source)
		pairs = append(pairs, pair{source, target})
	}
	fd := descriptors + "/%d"
	for _, target := range full {
		if err := mountStandIn(fmt.Sprintf(fd, target)); err != nil {
			return fmt.Errorf("replace a full temporary directory: %w", err)
		}
	}
	for _, p := range pairs {
		if err := unix.Mount(fmt.Sprintf(fd, p.source), fmt.Sprintf(fd, p.target), "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount a temporary directory: %w", err)
		}
	}
	return nil
}

func openOwn(dir int, uid uint32) (int, error) {
	parent, err := openDir(dir, parentName, 0o700)
	if err != nil {
		return -1, err
	}
	defer unix.Close(parent)
	return openDir(parent, fmt.Sprint(uid), unix.S_ISVTX|0o777)
}

// openDir opens a directory of this process's user, which it creates if necessary. Anyone may have taken the name,
// so it renames whatever else is there.
func openDir(parent int, name string, mode uint32) (int, error) {
	const attempts = 8
	for range attempts {
		if err := unix.Mkdirat(parent, name, 0o700); err != nil && !errors.Is(err, unix.EEXIST) {
			return -1, err
		}
		fd, err := unix.Openat(parent, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err == nil {
			var stat unix.Stat_t
			if unix.Fstat(fd, &stat) == nil && int(stat.Uid) == os.Geteuid() {
				if stat.Mode&0o7777 != mode {
					_ = unix.Fchmod(fd, mode) // the owner may do so
				}
				return fd, nil
			}
			unix.Close(fd)
		} else if !errors.Is(err, unix.ENOTDIR) && !errors.Is(err, unix.ELOOP) && !errors.Is(err, unix.ENOENT) {
			return -1, err
		}
		_ = unix.Renameat(parent, name, parent, name+".foreign-"+rand.Text()) // otherwise the next attempt fails too
	}
	return -1, unix.EEXIST
}

// RemoveEmpty deletes those of a user's directories that are empty. The user must have no command.
func RemoveEmpty(uid uint32) {
	forEach(uid, func(parent int, name string) { _ = unix.Unlinkat(parent, name, unix.AT_REMOVEDIR) })
}

// MoveAside keeps the files of a user from the next app that gets its ID.
func MoveAside(uid uint32) {
	forEach(uid, func(parent int, name string) { _ = unix.Renameat(parent, name, parent, name+".retired-"+rand.Text()) })
}

// forEach calls f with each parent that exists, and the name of the user's directory there.
func forEach(uid uint32, f func(parent int, name string)) {
	for _, path := range Parents() {
		parent, err := unix.Open(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err == nil {
			f(parent, fmt.Sprint(uid))
			unix.Close(parent)
		}
	}
}
