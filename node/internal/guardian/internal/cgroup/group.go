//go:build linux

package cgroup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

const (
	// The interval at which killed processes are checked doubles from minPoll to maxPoll.
	minPoll, maxPoll = 2 * time.Millisecond, 100 * time.Millisecond
	// removeWithin bounds the retries to remove a cgroup that is busy.
	removeWithin = 2 * time.Second
)

// warnAfter is how long killed processes may live before that is logged. Tests shorten it.
var warnAfter = 5 * time.Second

// A Group is the cgroup of an incarnation or a guardian, with the cgroups that commands create below it.
type Group struct {
	dir    string
	limits sup.Limits
	fd     int // an open descriptor of dir, or -1
	log    hclog.Logger
}

// FD returns the cgroup's file descriptor for clone3, or -1 if c is nil.
func (c *Group) FD() int {
	if c == nil {
		return -1
	}
	return c.fd
}

// Escaped returns the cgroup of a process if it is outside c, and otherwise "".
func (c *Group) Escaped(pid int) string {
	path := pathOf(pid)
	own := filepath.Join("/", filepath.Base(filepath.Dir(c.dir)), filepath.Base(c.dir))
	if strings.Contains(path+"/", own+"/") {
		return ""
	}
	return path
}

func (c *Group) limit() error {
	type setting struct {
		file, value string
		optional    bool
	}
	var list []setting
	if m := c.limits.Memory; m > 0 {
		// An OOM kill takes the whole command, so that it crashes cleanly. Swap would only delay
		// that.
		list = append(list, setting{"memory.max", strconv.FormatInt(int64(m), 10), false},
			setting{"memory.swap.max", "0", true}, setting{"memory.oom.group", "1", false})
	}
	if n := c.limits.CPUs; n > 0 {
		list = append(list, setting{"cpu.max", fmt.Sprintf("%d %d", int64(n*cpuPeriod), cpuPeriod), false})
	}
	if n := c.limits.PIDs; n > 0 {
		list = append(list, setting{"pids.max", strconv.Itoa(n), false})
	}
	for _, s := range list {
		err := write(c.dir, s.file, s.value)
		if err != nil && !(s.optional && errors.Is(err, os.ErrNotExist)) {
			return err
		}
	}
	fd, err := unix.Open(c.dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	c.fd = fd
	return os.NewSyscallError("open "+c.dir, err)
}

// Frozen reports whether a process started in the cgroup would be suspended. c may be nil.
func (c *Group) Frozen() bool {
	if c == nil {
		return false
	}
	words, _ := readWords(filepath.Join(c.dir, "cgroup.freeze"))
	return slices.Contains(words, "1")
}

// End is Kill followed by Remove.
func (c *Group) End(quit <-chan struct{}) {
	c.Kill(quit)
	c.Remove()
}

// Kill kills the processes in and below the cgroup, and describes any limit that they hit. It waits
// until they are dead or quit is closed, because a command must not run beside its replacement. c
// may be nil.
func (c *Group) Kill(quit <-chan struct{}) (note string) {
	if c == nil {
		return ""
	}
	restoreAccess(unix.AT_FDCWD, c.dir, 0o700)
	restoreAccess(unix.AT_FDCWD, c.dir+"/cgroup.events", 0o400)
	slow := time.After(warnAfter)
	for pause := minPoll; c.count("cgroup.events", "populated") > 0; pause = min(2*pause, maxPoll) {
		err := write(c.dir, "cgroup.kill", "1")
		if err != nil { // Linux before 5.14, a threaded cgroup, or changed permissions
			err = walk(unix.AT_FDCWD, c.dir, killThreads)
		}
		select {
		case <-quit:
			return c.note()
		case <-slow:
			c.log.Warn("killed processes have not exited; still waiting", "cgroup", c.dir, "error", err)
		case <-time.After(pause):
		}
	}
	return c.note()
}

// killThreads kills the processes that have a thread in a cgroup. Unlike cgroup.procs,
// cgroup.threads can be read in every type of cgroup.
func killThreads(parent int, name string) error {
	tids, err := readIDs(parent, name+"/cgroup.threads")
	for _, tid := range tids {
		err = cmp.Or(err, unix.Kill(tid, unix.SIGKILL))
	}
	return err
}

// readIDs reads a cgroup's list of processes or threads.
func readIDs(parent int, name string) (ids []int, err error) {
	restoreAccess(parent, name, 0o400)
	fd, err := unix.Openat(parent, name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), name)
	defer file.Close()
	text, err := io.ReadAll(file)
	for word := range strings.FieldsSeq(string(text)) {
		if id, _ := strconv.Atoi(word); id > 0 { // 0 stands for a thread in another PID namespace
			ids = append(ids, id)
		}
	}
	return ids, err
}

// Remove removes an empty cgroup and those below it, and logs a failure. c may be nil.
func (c *Group) Remove() {
	if c == nil {
		return
	}
	if c.fd >= 0 {
		unix.Close(c.fd)
	}
	for began := time.Now(); ; time.Sleep(maxPoll) {
		err := walk(unix.AT_FDCWD, c.dir, func(parent int, name string) error {
			return unix.Unlinkat(parent, name, unix.AT_REMOVEDIR)
		})
		if err == nil {
			return
		}
		if !errors.Is(err, unix.EBUSY) || time.Since(began) > removeWithin {
			c.log.Warn("cannot remove cgroup", "cgroup", c.dir, "error", err)
			return
		}
	}
}

// walk visits a cgroup after those below it, and returns the first error. It uses descriptors
// because paths may exceed PATH_MAX.
func walk(parent int, name string, visit func(parent int, name string) error) (first error) {
	restoreAccess(parent, name, 0o700)
	if fd, err := unix.Openat(parent, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0); err == nil {
		dir := os.NewFile(uintptr(fd), name)
		entries, _ := dir.ReadDir(-1) // a missed cgroup makes the caller try again
		for _, e := range entries {
			if e.IsDir() {
				first = cmp.Or(first, walk(fd, e.Name(), visit))
			}
		}
		dir.Close()
	}
	err := visit(parent, name)
	if errors.Is(err, os.ErrNotExist) {
		return first
	}
	return cmp.Or(first, err)
}

// restoreAccess undoes a chmod by a command that runs as supnode's user.
func restoreAccess(parent int, name string, need uint32) {
	var s unix.Stat_t
	if unix.Fstatat(parent, name, &s, 0) == nil && s.Mode&need != need {
		_ = unix.Fchmodat(parent, name, s.Mode&0o777|need, 0)
	}
}

// note describes the limit that the cgroup hit, or returns "".
func (c *Group) note() string {
	switch {
	case c.limits.Memory > 0 && c.count("memory.events", "oom_kill") > 0 && c.count("memory.events", "oom") > 0: // not at an outer limit
		return fmt.Sprintf("killed by the kernel: it used more memory than its limit of %s", c.limits.Memory)
	case c.limits.PIDs > 0 && c.count("pids.events", "max") > 0:
		return fmt.Sprintf("reached its limit of %d processes", c.limits.PIDs)
	}
	return ""
}

// count returns a counter from a flat keyed cgroup file, or 0.
func (c *Group) count(file, name string) (n int) {
	words, err := readWords(filepath.Join(c.dir, file))
	if i := slices.Index(words, name); err == nil && i >= 0 && i+1 < len(words) {
		n, _ = strconv.Atoi(words[i+1])
	}
	return n
}

func readWords(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	return strings.Fields(string(text)), err
}

// write sets a file of a cgroup.
func write(dir, file, value string) error {
	f, err := os.OpenFile(filepath.Join(dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(value)
	return err
}
