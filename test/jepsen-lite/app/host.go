package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// The ioctls that freeze, thaw and shut down ext4, and the flag with which a shutdown writes nothing more.
const (
	fifreeze, fithaw        = 0xC0045877, 0xC0045878
	ext4Shutdown, skipFlush = 0x8004587D, 2
)

// A host has its own namespaces, cgroup and boot ID, and a disk at /var.
type host struct {
	name, addr string
	retired    atomic.Bool // the operator has removed it from the site's DNS records

	mu   sync.Mutex
	cuts int // overlapping power cuts
	init *exec.Cmd
	disk *os.File // the root of its file system
}

// install boots the host from a blank disk.
func (h *host) install(ctx context.Context) error {
	if _, err := shell(ctx, `rm -f $1.disk; truncate -s 2G $1.disk; mkfs.ext4 -q -m 0 $1.disk`, h.name); err != nil {
		return err
	}
	return h.powerOn(ctx)
}

func (h *host) powerOn(ctx context.Context) (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cuts = max(0, h.cuts-1)
	if h.cuts > 0 {
		return nil
	}
	const enter = "mkdir /sys/fs/cgroup/$1; echo 0 > /sys/fs/cgroup/$1/cgroup.procs\n"
	h.init = exec.Command("bash", "-ec", enter+file("host.sh"), "bash", h.name, h.addr)
	h.init.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWPID | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC,
	}
	if err := startLogged(h.name, h.init); err != nil {
		return err
	}
	const connect = `ip link add $1 up type veth peer name eth0 netns $3
		ip route add $2 dev $1 src 10.0.0.254
		until rm $1.booted 2> /dev/null; do [ -e /proc/$3/root/ ] || { tail -n 5 evidence/$1.log; exit 1; }; sleep 0.1; done`
	if _, err := shell(ctx, connect, h.name, h.addr, h.pid()); err != nil {
		return fmt.Errorf("boot %s: %w", h.name, err)
	}
	h.disk, err = openDisk("/proc/"+h.pid()+"/root/var", h.name+".disk")
	return err
}

func (h *host) domain() string { return h.name + ".example.com" }

func (h *host) pid() string { return strconv.Itoa(h.init.Process.Pid) }

// openDisk opens a directory only if it is on a loop device with the given image. All disk faults go through
// the returned file, so they cannot reach a file system of the machine.
func openDisk(dir, image string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	var stat unix.Stat_t
	err = unix.Fstat(int(f.Fd()), &stat)
	backing, _ := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/loop/backing_file", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	if err != nil || !strings.HasSuffix(string(backing), "/"+image+"\n") {
		return nil, errors.Join(fmt.Errorf("%s is not on the disk %s", dir, image), err, f.Close())
	}
	return f, nil
}

// powerOff ends the host without a last packet, and discards all writes that have not reached its disk.
func (h *host) powerOff(ctx context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cuts++
	if h.disk == nil {
		return nil
	}
	_, err := shell(ctx, `echo 1 > /sys/fs/cgroup/$1/cgroup.freeze; ip link delete $1`, h.name)
	err = errors.Join(err, unix.IoctlSetPointerInt(int(h.disk.Fd()), ext4Shutdown, skipFlush), h.disk.Close(), h.init.Process.Kill())
	h.disk = nil
	_ = h.init.Wait() // it was killed
	// The page cache is gone once the kernel has released the loop device.
	_, released := shell(ctx, `echo "the power was cut" >> evidence/$1.log
		while [ -n "$(losetup -j $1.disk -nO BACK-MAJ:MIN | grep -w "$(mountpoint -d .)")" ]; do sleep 0.1; done
		find /sys/fs/cgroup/$1 -type d -delete`, h.name)
	return errors.Join(err, released)
}

// ifOn calls f unless the host has no power, and delays a power cut meanwhile.
func (h *host) ifOn(f func() error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.disk == nil {
		return nil
	}
	return f()
}

// setPaused freezes or thaws all processes of the host.
func (h *host) setPaused(state string) error {
	return h.ifOn(func() error { return os.WriteFile("/sys/fs/cgroup/"+h.name+"/cgroup.freeze", []byte(state), 0) })
}

// stallDisk blocks all writes while f runs.
func (h *host) stallDisk(f func() error) error {
	return h.ifOn(func() error {
		if err := unix.IoctlSetInt(int(h.disk.Fd()), fifreeze, 0); err != nil {
			return err
		}
		err := f()
		return errors.Join(err, unix.IoctlSetInt(int(h.disk.Fd()), fithaw, 0))
	})
}

// setFull takes all free space of the disk, or returns it.
func (h *host) setFull(full bool) error {
	return h.ifOn(func() error {
		fd, err := unix.Openat(int(h.disk.Fd()), "filler", unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC|unix.O_CLOEXEC, 0o600)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		if !full {
			return nil
		}
		if err := unix.Fallocate(fd, 0, 0, 4<<30); !errors.Is(err, unix.ENOSPC) {
			return fmt.Errorf("the disk of %s did not fill up: %v", h.name, err)
		}
		return nil
	})
}

// The command lines of the processes that faults hit.
var (
	nodeProcess     = regexp.MustCompile(`^\S*supnode start `)
	proxyProcess    = regexp.MustCompile(`^\S*supnode\S* ?\S*proxy`)
	webProcess      = regexp.MustCompile(`^/mnt/bin/web `)
	databaseProcess = regexp.MustCompile(`^postgres -`)
)

// processes returns the host's processes with a matching command line. /proc shows only the sandbox.
func (h *host) processes(pattern *regexp.Regexp) (pids []int) {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		line, _ := os.ReadFile(dir + "/cmdline") // empty once the process has exited
		if !pattern.MatchString(strings.ReplaceAll(string(line), "\x00", " ")) {
			continue
		}
		if cgroup, _ := os.ReadFile(dir + "/cgroup"); strings.Contains(string(cgroup), "0::/"+h.name+"/") {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			pids = append(pids, pid)
		}
	}
	return pids
}
