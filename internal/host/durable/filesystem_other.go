//go:build !linux

package durable

import (
	"errors"
	"os"
)

// SyncFileSystem needs Linux.
func SyncFileSystem(*os.File) error { return errors.ErrUnsupported }

// CanSyncFileSystem reports whether SyncFileSystem can replace a sync of each file.
func CanSyncFileSystem(*os.File) bool { return false }
