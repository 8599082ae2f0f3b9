//go:build linux

package cgroup

import (
	"errors"
	"fmt"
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

// A Group holds one incarnation.
type Group struct {
	dir    string
	limits sup.Limits
	fd     int // of dir
	log    hclog.Logger
}

// FD returns the cgroup's file descriptor for clone3, or -1 if c is nil.
func (c *Group) FD() int {
	if c == nil {
		return -1
	}
	return c.fd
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
		list = append(list, setting{"memory.max", strconv.FormatInt(int64(m), 10), false}, setting{"memory.swap.max", "0", true}, setting{"memory.oom.group", "1", false})
	}
	if n := c.limits.CPUs; n > 0 {
		list = append(list, setting{"cpu.max", fmt.Sprintf("%d %d", int64(n*cpuPeriod), cpuPeriod), false})
	}
	if n := c.limits.PIDs; n > 0 {
		list = append(list, setting{"pids.max", strconv.Itoa(n), false})
	}
	for _, s := range list {
		if err := write(c.dir, s.file, s.value); err != nil && !(s.optional && errors.Is(err, os.ErrNotExist)) {
			return err
		}
	}
	fd, err := unix.Open(c.dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	c.fd = fd
	return os.NewSyscallError("open "+c.dir, err)
}

// End kills the cgroup's processes, removes it and describes any limit it hit. c may be nil.
func (c *Group) End(quit <-chan struct{}) (note string) {
	if c == nil {
		return ""
	}
	c.empty(quit)
	note = c.note()
	if c.fd >= 0 {
		unix.Close(c.fd)
	}
	for {
		err := unix.Rmdir(c.dir)
		if err == nil || errors.Is(err, unix.ENOENT) {
			return note
		}
		if !errors.Is(err, unix.EBUSY) || !pauseUnless(quit) {
			c.log.Warn("cannot remove cgroup", "cgroup", c.dir, "error", err)
			return note
		}
	}
}

// empty kills processes until the cgroup is empty.
func (c *Group) empty(quit <-chan struct{}) {
	for c.populated() {
		if err := write(c.dir, "cgroup.kill", "1"); errors.Is(err, os.ErrNotExist) { // Linux before 5.14
			procs, _ := readWords(filepath.Join(c.dir, "cgroup.procs"))
			for _, p := range procs {
				if pid, err := strconv.Atoi(p); err == nil {
					_ = unix.Kill(pid, unix.SIGKILL)
				}
			}
		}
		if !pauseUnless(quit) {
			return
		}
	}
}

// pauseUnless sleeps for one polling interval. It returns false if quit is closed first.
func pauseUnless(quit <-chan struct{}) bool {
	select {
	case <-quit:
		return false
	case <-time.After(pollEvery):
		return true
	}
}

func (c *Group) populated() bool { return c.count("cgroup.events", "populated") > 0 }

// note describes the limit that the cgroup hit, or returns "".
func (c *Group) note() string {
	switch {
	case c.limits.Memory > 0 && c.count("memory.events", "oom_kill") > 0:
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

// pollEvery is the interval at which killed processes are checked.
const pollEvery = 2 * time.Millisecond
