package identity

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// fileSystem returns an identifier of path's file system that survives reboots, or "". On ext4 and
// btrfs, f_fsid derives from the UUID (and subvolume). Elsewhere it is only the device number, so
// the file handle, which contains a random inode generation, is used instead.
func fileSystem(path string) string {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return ""
	}
	if st.Fsid.Val[1] != 0 {
		return fmt.Sprintf("%08x%08x", uint32(st.Fsid.Val[0]), uint32(st.Fsid.Val[1]))
	}
	switch uint32(st.Type) { // signed on 32-bit hosts
	case unix.XFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.NFS_SUPER_MAGIC:
		if h, _, err := unix.NameToHandleAt(unix.AT_FDCWD, path, 0); err == nil {
			return fmt.Sprintf("%d:%x", h.Type(), h.Bytes())
		}
	}
	return ""
}

// sysDevices is where the kernel describes block devices by number.
var sysDevices = "/sys/dev/block"

// disk returns an identifier of a block device that survives renumbering: its backing file, UUID,
// serial number or bus path. It returns "none" for file systems without a single device, such as
// btrfs, NFS and overlay.
func disk(device uint64) string {
	if unix.Major(device) == 0 {
		return "none"
	}
	dir, err := filepath.EvalSymlinks(fmt.Sprintf("%s/%d:%d", sysDevices, unix.Major(device), unix.Minor(device)))
	if err != nil {
		return ""
	}
	part := ""
	if b, err := os.ReadFile(filepath.Join(dir, "partition")); err == nil {
		part, dir = " partition "+strings.TrimSpace(string(b)), filepath.Dir(dir)
	}
	for _, f := range []string{"loop/backing_file", "dm/uuid", "md/uuid", "wwid", "device/wwid", "serial", "device/serial"} {
		if b, err := os.ReadFile(filepath.Join(dir, f)); err == nil && strings.TrimSpace(string(b)) != "" {
			return f + " " + strings.TrimSpace(string(b)) + part
		}
	}
	if strings.Contains(dir, "/virtual/") { // only the device number is known
		return ""
	}
	return filepath.Dir(dir) + part
}

// mountID identifies the mount that holds path. It returns "" if the mount is unknown. The device
// number would not reveal a bind mount, and statx reports the ID only since Linux 5.8.
func mountID(path string) string {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", fd))
	for line := range strings.Lines(string(info)) {
		if id, found := strings.CutPrefix(line, "mnt_id:"); found {
			return strings.TrimSpace(id)
		}
	}
	return ""
}

// bootIDFile holds a random ID that the kernel draws when it boots.
var bootIDFile = "/proc/sys/kernel/random/boot_id"

// bootID returns "" if the ID is unknown.
func bootID() string {
	id, _ := os.ReadFile(bootIDFile)
	return strings.TrimSpace(string(id))
}
