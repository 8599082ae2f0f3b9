//go:build linux

package runrecord

import (
	"errors"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// mounting keeps two starts from mounting a directory twice.
var mounting sync.Mutex

// MakeExecutableDir is like MakeSocketDir, but the files in the directory can be executed. Debian and Ubuntu mount
// /run with noexec. A node that may mount lifts that for a directory of its own, and any other node uses /dev/shm.
func (n *Record) MakeExecutableDir() (string, error) {
	socketDir, err := n.MakeSocketDir()
	if err != nil || !isNoexec(socketDir) {
		return socketDir, err
	}
	mounting.Lock()
	defer mounting.Unlock()
	for _, dir := range executableDirs(n.NodeID) {
		if parent := filepath.Dir(dir); makePublicDir(parent) != nil || !ownedHere(parent) || makePublicDir(dir) != nil {
			continue
		}
		if !isNoexec(dir) || mountExecutable(dir) == nil {
			return dir, nil
		}
	}
	return "", errors.New("/run and /dev/shm are mounted with noexec on this node, and it may not mount")
}

func executableDirs(nodeID string) (dirs []string) {
	for _, parent := range Dirs() {
		dirs = append(dirs, filepath.Join(parent, nodeID+".exec"))
	}
	return dirs
}

func isNoexec(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && fs.Flags&unix.ST_NOEXEC != 0
}

// mountExecutable mounts a directory on itself without noexec.
func mountExecutable(dir string) error {
	if err := unix.Mount(dir, dir, "", unix.MS_BIND, ""); err != nil {
		return err
	}
	err := unix.Mount("", dir, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_NOSUID|unix.MS_NODEV, "")
	if err == nil { // a new mount reaches the guardian's own mount namespace, which a change of flags does not
		err = unix.Mount(dir, dir, "", unix.MS_BIND, "")
	}
	if err != nil {
		unmount(dir)
	}
	return err
}

// unmount removes the two mounts of mountExecutable.
func unmount(dir string) {
	for range 2 {
		_ = unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // it is usually no mount point
	}
}

// UnmountExecutableDir lets systemd clear /run/supnode after a node was killed. It skips mount points.
func UnmountExecutableDir(nodeID string) {
	for _, dir := range executableDirs(nodeID) {
		unmount(dir)
	}
}

// RemoveExecutableDir deletes what MakeExecutableDir has created for a node.
func RemoveExecutableDir(nodeID string) {
	for _, dir := range executableDirs(nodeID) {
		if ownedHere(filepath.Dir(dir)) {
			unmount(dir)
			_ = os.RemoveAll(dir) // a reboot clears the rest
		}
	}
}
