//go:build linux

package account

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// The stored form of a POSIX access control list, from linux/posix_acl_xattr.h and linux/posix_acl.h.
const (
	aclAttribute, aclVersion, aclHeader = "system.posix_acl_access", 2, 4

	tagOwner, tagUser, tagOwningGroup, tagGroup, tagMask, tagOther = 1, 2, 4, 8, 16, 32
)

type aclEntry struct {
	Tag, Permissions uint16
	ID               uint32
}

// maxAdmitted is the length from which an access list keeps only the accounts that are in use. Each job with a name
// of its own adds one, and a file system stores about 500.
const maxAdmitted = 64

func readAccess(path string) []aclEntry {
	stored := make([]byte, 64<<10) // the kernel's limit
	n, err := unix.Lgetxattr(path, aclAttribute, stored)
	if err != nil || n < aclHeader {
		return nil
	}
	entries := make([]aclEntry, (n-aclHeader)/binary.Size(aclEntry{}))
	_, _ = binary.Decode(stored[aclHeader:], binary.LittleEndian, entries) // they fit
	return entries
}

func writeAccess(path string, entries []aclEntry) error {
	stored, _ := binary.Append(binary.LittleEndian.AppendUint32(nil, aclVersion), binary.LittleEndian, entries) // the type is fixed
	return unix.Setxattr(path, aclAttribute, stored, 0)
}

// admitted returns the users that the access list of a file names.
func admitted(path string) (uids []uint32) {
	for _, e := range readAccess(path) {
		if e.Tag == tagUser {
			uids = append(uids, e.ID)
		}
	}
	return uids
}

// dismiss takes a user off the access list of a file.
func dismiss(path string, uid uint32) error {
	entries := readAccess(path)
	names := func(e aclEntry) bool { return e.Tag == tagUser && e.ID == uid }
	if !slices.ContainsFunc(entries, names) {
		return nil
	}
	return writeAccess(path, slices.DeleteFunc(entries, names))
}

// Share lets users enter a directory of the node with the given permissions for others. Of the pool's accounts, it
// admits only who, and those in use that it has admitted before. A closed directory stays closed to the host's other
// users until who is one of them, or a container, because those can change their user. Both p and who may be nil.
func (p *Pool) Share(dir string, others fs.FileMode, who *Credentials) error {
	if p == nil {
		return os.Chmod(dir, 0o700|others<<3|others)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	uids, allow, outsiders := admitted(dir), uint16(others), uint16(others)
	if len(uids) >= maxAdmitted {
		inUse := p.idsInUse()
		uids = slices.DeleteFunc(uids, func(uid uint32) bool { return !inUse[uid] })
	}
	if p.Has(who) {
		uids, outsiders = append(uids, who.UID), uint16(info.Mode()&others)
	}
	if err := p.setAccess(dir, uids, allow, 0, outsiders); err != nil {
		return fmt.Errorf("close %s to other apps, which needs POSIX access control lists (ZFS: acltype=posix): %w", dir, err)
	}
	return nil
}

// Enclose keeps the host's users out of the parent of directories that Share may open to them. It admits the pool's
// accounts, who, and the users that it has admitted before. A container needs no admission, because root mounts its
// directory. A command of root opens the parent to everyone for good, because it can change its user. Both p and who
// may be nil.
func (p *Pool) Enclose(dir string, who *Credentials, isContainer bool) error {
	const enter = 0o5
	if p == nil {
		if hasAccessList(dir) { // the host had accounts before
			return os.Chmod(dir, 0o755)
		}
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	uids, outsiders := admitted(dir), uint16(0)
	if hasAccessList(dir) {
		outsiders = uint16(info.Mode() & enter)
	}
	switch {
	case isContainer, p.Has(who):
	case who == nil, who.UID == 0:
		outsiders = enter
	default:
		uids = append(uids, who.UID)
	}
	err = p.setAccess(dir, uids, enter, enter, outsiders)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) { // without access lists, Share opens nothing
		return fmt.Errorf("close %s to the host's users: %w", dir, err)
	}
	return nil
}

func hasAccessList(path string) bool {
	n, err := unix.Lgetxattr(path, aclAttribute, nil)
	return err == nil && n > aclHeader
}

// setAccess replaces the access list of a directory. The users in uids get the permissions allow, the pool's other
// accounts get accounts, and everyone else gets outsiders.
func (p *Pool) setAccess(dir string, uids []uint32, allow, accounts, outsiders uint16) error {
	slices.Sort(uids)
	entries := []aclEntry{{Tag: tagOwner, Permissions: 7}}
	for _, uid := range slices.Compact(uids) {
		entries = append(entries, aclEntry{tagUser, allow, uid})
	}
	entries = append(entries, aclEntry{Tag: tagOwningGroup, Permissions: outsiders}, aclEntry{tagGroup, accounts, p.gid},
		aclEntry{Tag: tagMask, Permissions: allow}, aclEntry{Tag: tagOther, Permissions: outsiders})
	return writeAccess(dir, entries)
}

// Adopt gives the files in a directory to the user.
func (c *Credentials) Adopt(dir string) error {
	return changeOwners(dir, func(*syscall.Stat_t) (uid, gid int) { return c.Owner() })
}

// Inherit is like Adopt for a directory that others use too. It replaces only the IDs that the user's app had on
// another host.
func (c *Credentials) Inherit(dir string) error {
	return changeOwners(dir, func(file *syscall.Stat_t) (uid, gid int) {
		uid, gid = c.Owner()
		if !IsPoolID(file.Uid) || file.Uid == c.UID {
			uid = -1
		}
		if !IsPoolID(file.Gid) || file.Gid == c.GID {
			gid = -1
		}
		return uid, gid
	})
}

// changeOwners gives each file in a directory the IDs that owner returns. The directory itself comes last, so that
// its owner shows whether the work is complete.
func changeOwners(dir string, owner func(*syscall.Stat_t) (uid, gid int)) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	info, err := root.Stat(".")
	if err != nil {
		return err
	}
	top := info.Sys().(*syscall.Stat_t)
	change := func(name string, file *syscall.Stat_t) error {
		if uid, gid := owner(file); uid >= 0 || gid >= 0 { // even a chown that changes no ID clears the setuid bit
			return root.Lchown(name, uid, gid)
		}
		return nil
	}
	links := map[inodeState]uint64{} // those that were found so far
	visit := func(name string, e fs.DirEntry) error {
		info, err := e.Info()
		if err != nil {
			return err
		}
		file := info.Sys().(*syscall.Stat_t)
		if !e.IsDir() && file.Nlink > 1 && file.Uid != top.Uid {
			if !IsPoolID(file.Uid) {
				return nil // it may be a link to a file of the host
			}
			inode := inodeState{uint64(file.Dev), file.Ino, file.Ctim}
			if links[inode]++; links[inode] < uint64(file.Nlink) {
				return nil // another link may be in the files of another app
			}
		}
		return change(name, file)
	}
	err = fs.WalkDir(root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && name != "." {
			err = visit(name, e)
		}
		if errors.Is(err, fs.ErrNotExist) { // another user of the directory has deleted it
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	return change(".", top)
}

// inodeState identifies a file until it changes, as when a link is added, renamed or removed. A file that changes
// between the visits to its links therefore keeps its owner.
type inodeState struct {
	device, number uint64
	changed        syscall.Timespec
}
