//go:build linux

package cgroup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"github.com/supnode/supnode/internal/host/inplace"
	"golang.org/x/sys/unix"
)

// OOMFile returns the file that counts OOM kills in this process's cgroup (v2 or v1) or,
// failing that, on the host.
func OOMFile() string {
	cgroups, _ := os.ReadFile("/proc/self/cgroup")
	mounts, _ := procfs.GetMounts()
	for _, mount := range mounts {
		_, hasMemory := mount.SuperOptions["memory"]
		controller, name := "", "memory.events.local"
		switch {
		case mount.FSType == "cgroup" && hasMemory:
			controller, name = "memory", "memory.oom_control"
		case mount.FSType != "cgroup2":
			continue
		}
		for line := range strings.Lines(string(cgroups)) {
			f := strings.SplitN(strings.TrimSpace(line), ":", 3)
			if len(f) < 3 || f[1] != controller {
				continue
			}
			for _, dir := range []string{f[2], "/"} { // the root of a namespace is mounted as /
				if file := filepath.Join(mount.MountPoint, dir, name); readable(file) {
					return file
				}
			}
		}
	}
	return "/proc/vmstat"
}

func readable(path string) bool {
	text, err := os.ReadFile(path)
	return err == nil && bytes.Contains(text, []byte("oom_kill "))
}

// pathOf returns the cgroup v2 path of a process, or "".
func pathOf(pid int) string {
	text, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	for line := range strings.Lines(string(text)) {
		if path, is := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "0::"); is {
			return path
		}
	}
	return ""
}

// ownCgroup returns this process's cgroup, provided that no other process shares it.
func ownCgroup() (string, error) {
	const advice = "; delegate a cgroup v2 to supnode (systemd: Delegate=yes) or set exec.cgroup"
	mount, err := mountPoint()
	if err != nil {
		return "", err
	}
	path := pathOf(os.Getpid())
	if path == "" || strings.HasPrefix(path, "/..") {
		return "", errors.New("supnode is not in a visible cgroup v2" + advice)
	}
	base := filepath.Join(mount, path)
	if filepath.Base(base) == ownLeaf { // already moved to the leaf
		return filepath.Dir(base), nil
	}
	if _, err := os.Stat(filepath.Join(base, "cgroup.type")); err != nil {
		return "", errors.New("this process is in the root cgroup" + advice)
	}
	procs, err := readWords(filepath.Join(base, "cgroup.procs"))
	if err != nil {
		return "", fmt.Errorf("%w%s", err, advice)
	}
	for _, pid := range procs {
		if pid != strconv.Itoa(os.Getpid()) && pid != strconv.Itoa(inplace.MainPID()) {
			return "", fmt.Errorf("cgroup %s is shared with process %s%s", base, pid, advice)
		}
	}
	if ext := filepath.Ext(base); (ext == ".service" || ext == ".scope") && !delegated(base) {
		return "", fmt.Errorf("systemd has not delegated cgroup %s to supnode%s", base, advice)
	}
	return base, nil
}

// delegated reports whether systemd delegated a unit's cgroup. Since version 251 it sets an
// attribute that any user can read. For older versions, ownership of the directory proves
// delegation by the system manager, and the user manager has to be asked.
func delegated(dir string) bool {
	var value [8]byte
	for _, name := range []string{"user.delegate", "trusted.delegate"} {
		if n, err := unix.Getxattr(dir, name, value[:]); err == nil && string(value[:n]) == "1" {
			return true
		}
	}
	var own, above unix.Stat_t
	user := uint32(os.Geteuid())
	if user == 0 || unix.Stat(dir, &own) != nil || unix.Stat(filepath.Dir(dir), &above) != nil || own.Uid != user {
		return false
	}
	if above.Uid != user {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), askWithin)
	defer cancel()
	ask := exec.CommandContext(ctx, "systemctl", "--user", "show", "--property=Delegate", "--", filepath.Base(dir))
	ask.WaitDelay = askWithin
	answer, err := ask.Output()
	return err == nil && strings.TrimSpace(string(answer)) == "Delegate=yes"
}

// mountPoint is where the cgroup v2 hierarchy is mounted.
func mountPoint() (string, error) {
	mounts, err := procfs.GetMounts()
	if err != nil {
		return "", fmt.Errorf("read the mounts: %w", err)
	}
	for _, mount := range mounts {
		if mount.FSType == "cgroup2" && mount.Root == "/" {
			return mount.MountPoint, nil
		}
	}
	return "", errors.New("this machine has no cgroup v2 mounted")
}
