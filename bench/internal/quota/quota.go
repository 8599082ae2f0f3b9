// Package quota imitates small hosts with cgroups that have a CPU quota. It needs root, and works with cgroup v1
// and v2. Within a host, the node and its commands have equal weight, as under the packaged unit.
package quota

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

const (
	mountV1 = "/sys/fs/cgroup/cpu"
	mountV2 = "/sys/fs/cgroup"
	// period is short, so that a host behaves like a slow processor, and not like one that pauses.
	period = 20 * time.Millisecond
)

// Hosts is the cgroup that contains the hosts.
type Hosts struct {
	Dir     string
	isV2    bool
	created []string // parents first
}

// New creates the cgroups of the named hosts, without a quota. Together they have a high weight against other load.
func New(names ...string) (_ *Hosts, err error) {
	h, mount := &Hosts{}, mountV1
	if _, err := os.Stat(mountV1 + "/cpu.cfs_quota_us"); err != nil {
		h.isV2, mount = true, mountV2
	}
	h.Dir = filepath.Join(mount, fmt.Sprint("supnode-bench-", os.Getpid()))
	err = h.createParent(h.Dir)
	if h.isV2 {
		err = errors.Join(err, write(h.Dir, "cpu.weight", "10000"))
	} else {
		err = errors.Join(err, write(h.Dir, "cpu.shares", "100000"))
	}
	for _, name := range names {
		if err == nil {
			dir := filepath.Join(h.Dir, name)
			err = errors.Join(h.createParent(dir), h.create(dir+"/node"), h.create(dir+"/commands"))
		}
	}
	if err != nil {
		err = fmt.Errorf("create cgroups, which needs root and the controller cpu enabled in %s: %w", mount, err)
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

func (h *Hosts) create(dir string) error {
	err := os.Mkdir(dir, 0o755)
	if err == nil {
		h.created = append(h.created, dir)
	}
	return err
}

func (h *Hosts) createParent(dir string) error {
	if err := h.create(dir); err != nil || !h.isV2 {
		return err
	}
	return write(dir, "cgroup.subtree_control", "+cpu")
}

// Limit gives a host a share of one core. The kernel's least quota is a millisecond, so the period of a very small
// host is longer.
func (h *Hosts) Limit(name string, share float64) error {
	dir, quota := filepath.Join(h.Dir, name), max(time.Duration(share*float64(period)), time.Millisecond)
	quotaText := strconv.FormatInt(quota.Microseconds(), 10)
	periodText := strconv.FormatInt(int64(float64(quota.Microseconds())/share), 10)
	if h.isV2 {
		return write(dir, "cpu.max", quotaText+" "+periodText)
	}
	return errors.Join(write(dir, "cpu.cfs_period_us", periodText), write(dir, "cpu.cfs_quota_us", quotaText))
}

// Wrapper returns a command that executes its further arguments as the node of a host, on one processor. The kernel
// hands a small quota whole to the processor that asks first, so a node on another one than its commands would starve.
func (h *Hosts) Wrapper(name string, cpu int) []string {
	procs := filepath.Join(h.Dir, name, "node", "cgroup.procs")
	return []string{"/bin/sh", "-c", `echo $$ > "$0" && exec "$@"`, procs, "taskset", "-c", strconv.Itoa(cpu)}
}

// JoinCommands moves the calling process among the commands of a host. dir is Hosts.Dir.
func JoinCommands(dir, name string) error {
	return write(filepath.Join(dir, name, "commands"), "cgroup.procs", strconv.Itoa(os.Getpid()))
}

// Close removes the cgroups. It waits briefly for processes that are still dying.
func (h *Hosts) Close() error {
	for end := time.Now().Add(10 * time.Second); len(h.created) > 0; {
		last := len(h.created) - 1
		switch err := os.Remove(h.created[last]); {
		case err == nil:
			h.created = h.created[:last]
		case time.Now().After(end):
			return err
		default:
			time.Sleep(50 * time.Millisecond)
		}
	}
	return nil
}

func write(dir, file, text string) error {
	f, err := os.OpenFile(filepath.Join(dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
