package fileperm

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// Changeable explains how a user other than root or the current user could modify or replace the
// file, or returns "" if none can. It also checks parent directories, so the file need not exist.
func Changeable(path string) string {
	path, err := filepath.Abs(path)
	if err != nil {
		return ""
	}
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	for at, below := path, ""; ; at, below = filepath.Dir(at), at {
		if info, err := os.Stat(at); err == nil {
			if why := changeable(info, below != ""); why != "" {
				return fmt.Sprintf("%s %s", at, why)
			}
		}
		if at == filepath.Dir(at) {
			return ""
		}
	}
}

// changeable describes which other users can modify a file or replace a directory's entries.
func changeable(info os.FileInfo, above bool) string {
	mode, sticky := info.Mode(), info.Mode()&os.ModeSticky != 0
	owner, group := ids(info)
	switch {
	case owner != 0 && owner != os.Geteuid():
		return fmt.Sprintf("is owned by uid %d, who can modify it", owner)
	case above && sticky: // only owners can replace entries
		return ""
	case WriteBits(mode)&0o002 != 0:
		return fmt.Sprintf("is writable by everybody (mode %04o): run chmod o-w", mode.Perm())
	case WriteBits(mode)&0o020 != 0 && group != 0 && group != os.Getegid():
		return fmt.Sprintf("is writable by gid %d (mode %04o): run chmod g-w", group, mode.Perm())
	}
	return ""
}

// WriteBits returns the write permissions of a mode that have an effect. A user who cannot enter a
// directory cannot change it either.
func WriteBits(mode os.FileMode) os.FileMode {
	write, enter := mode&0o222, mode&0o111
	if mode.IsDir() {
		return write & (enter << 1)
	}
	return write
}

// Readable explains which other users can read the file, or returns "" if none can.
func Readable(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	_, group := ids(info)
	service, _ := ServiceGroup()
	switch mode := info.Mode().Perm(); {
	case mode&0o004 != 0:
		return fmt.Sprintf("%s is readable by everybody (mode %04o): run chmod 600", path, mode)
	case mode&0o040 != 0 && group != 0 && group != service && group != os.Getegid():
		return fmt.Sprintf("%s is readable by gid %d (mode %04o): run chmod 600", path, group, mode)
	}
	return ""
}

func ids(info os.FileInfo) (owner, group int) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return os.Geteuid(), os.Getegid()
	}
	return int(st.Uid), int(st.Gid)
}
