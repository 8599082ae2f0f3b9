package store

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// FreeSpace returns the bytes available to unprivileged processes on dir's file system, and its
// size.
func FreeSpace(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	size := uint64(st.Bsize)
	return st.Bavail * size, st.Blocks * size, nil
}

// Explain adds a remedy to a disk error.
func Explain(err error) error {
	for _, known := range []struct {
		cause  error
		remedy string
	}{
		{
			unix.ENOSPC,
			"free some space on this disk, or enlarge it, and start the node if it has exited; nothing that was acknowledged is lost",
		},
		{unix.EDQUOT, "free some space or raise the quota, and start the node if it has exited; nothing that was acknowledged is lost"},
		{unix.EROFS, "remount the file system read-write and restart the node; check the " +
			"disk, because errors often cause a read-only remount"},
		{unix.EIO, "the disk is failing: replace it, start the node with an empty data directory and run " +
			"`supnode servers replace` (`supnode nodes rm` for an agent)"},
		{unix.EACCES, "give the node's user read and write access to the data directory and its contents"},
	} {
		if errors.Is(err, known.cause) {
			return fmt.Errorf("%w: %s", err, known.remedy)
		}
	}
	return err
}
