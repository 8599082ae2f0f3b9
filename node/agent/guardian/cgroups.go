//go:build linux

package guardian

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

const (
	// ownLeaf is supnode's own cgroup. A cgroup that delegates controllers cannot contain
	// processes.
	ownLeaf = "supnode"
	// cpuPeriod is the CPU quota period in µs.
	cpuPeriod = 100_000
	// clearWithin bounds the removal of cgroups that an earlier process left.
	clearWithin = 5 * time.Second
	// askWithin bounds a call to systemctl.
	askWithin = 2 * time.Second
)

// cgroups manages a node's cgroups: one per guardian, shared by commands without limits, and one
// per incarnation with limits. Cgroups are never reused.
type cgroups struct {
	dir         string // parent directory; empty if cgroups are unavailable
	why         string // why they are unavailable
	controllers []string
	last        atomic.Uint64
	log         hclog.Logger
}

// openCgroups sets up the node's cgroup. A failure is reported later, to commands that have limits.
func openCgroups(where, nodeID string, log hclog.Logger) *cgroups {
	g := &cgroups{log: log}
	err := g.open(where, nodeID)
	if err != nil {
		g.dir, g.why = "", err.Error()
		log.Debug("resource limits are unavailable", "reason", g.why)
	}
	return g
}

func (g *cgroups) open(where, nodeID string) (err error) {
	base := where
	switch where {
	case CgroupOff:
		return errors.New("exec.cgroup is off")
	case "", CgroupAuto:
		if base, err = ownCgroup(); err != nil {
			return err
		}
	}
	if g.controllers, err = readWords(filepath.Join(base, "cgroup.controllers")); err != nil {
		return fmt.Errorf("%s is not a cgroup v2 directory: %w", base, err)
	}
	g.controllers = slices.DeleteFunc(g.controllers, func(c string) bool { return c != "memory" && c != "cpu" && c != "pids" })
	g.dir = filepath.Join(base, cgroupName(nodeID))
	if err := os.Mkdir(g.dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("cannot create a cgroup in %s: %w", base, errors.Unwrap(err))
	}
	if where == "" || where == CgroupAuto {
		if err := moveSelfTo(filepath.Join(base, ownLeaf)); err != nil {
			return err
		}
	}
	g.clear()
	for _, dir := range []string{base, g.dir} {
		for _, c := range g.controllers {
			if err := write(dir, "cgroup.subtree_control", "+"+c); err != nil {
				return fmt.Errorf("cannot enable controller %s in %s: %w; the cgroup must contain no processes", c, dir, err)
			}
		}
	}
	return nil
}

// cgroupName returns the name of the directory that holds a node's cgroups.
func cgroupName(nodeID string) string { return "supnode-" + nodeID }

// cgroupPath returns the cgroup v2 path of a process, or "".
func cgroupPath(pid int) string {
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
	mount, err := cgroupMount()
	if err != nil {
		return "", err
	}
	path := cgroupPath(os.Getpid())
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
		if pid != strconv.Itoa(os.Getpid()) {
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
	answer, err := exec.CommandContext(ctx, "systemctl", "--user", "show", "--property=Delegate", "--", filepath.Base(dir)).Output()
	return err == nil && strings.TrimSpace(string(answer)) == "Delegate=yes"
}

// cgroupMount is where the cgroup v2 hierarchy is mounted.
func cgroupMount() (string, error) {
	file, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return "", err
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		before, after, _ := strings.Cut(lines.Text(), " - ")
		if fields := strings.Fields(before); len(fields) > 4 && strings.HasPrefix(after, "cgroup2 ") && fields[3] == "/" {
			return fields[4], nil
		}
	}
	return "", errors.New("this machine has no cgroup v2 mounted")
}

// moveSelfTo creates a cgroup and moves this process into it.
func moveSelfTo(dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return write(dir, "cgroup.procs", strconv.Itoa(os.Getpid()))
}

// clear kills and removes the cgroups left by a previous process.
func (g *cgroups) clear() {
	quit := make(chan struct{})
	t := time.AfterFunc(clearWithin, func() { close(quit) })
	defer t.Stop()
	for _, c := range g.all() {
		c.end(quit)
	}
}

// killAll kills processes until all the cgroups are empty.
func (g *cgroups) killAll(quit <-chan struct{}) {
	for _, c := range g.all() {
		c.empty(quit)
	}
}

// all lists the node's cgroups.
func (g *cgroups) all() (list []*cgroup) {
	if g.dir == "" {
		return nil
	}
	entries, err := os.ReadDir(g.dir)
	if err != nil {
		return nil
	}
	for _, e := range entries {
		if e.IsDir() {
			list = append(list, &cgroup{dir: filepath.Join(g.dir, e.Name()), fd: -1, log: g.log})
		}
	}
	return list
}

// close removes the directory.
func (g *cgroups) close() {
	if g.dir != "" {
		_ = unix.Rmdir(g.dir)
	}
}

// of creates the cgroup of an incarnation. It returns nil if there are no limits.
func (g *cgroups) of(l *sup.Limits, inc sup.Incarnation) (*cgroup, error) {
	if l == nil || *l == (sup.Limits{OpenFiles: l.OpenFiles}) {
		return nil, nil
	}
	for _, c := range []struct {
		name  string
		asked bool
	}{{"memory", l.Memory > 0}, {"cpu", l.CPUs > 0}, {"pids", l.PIDs > 0}} {
		switch {
		case g.dir == "":
			return nil, fmt.Errorf("cannot enforce limits on this node: %s", g.why)
		case c.asked && !slices.Contains(g.controllers, c.name):
			return nil, fmt.Errorf("cannot enforce limits on this node: its cgroup v2 has no controller %s; delegate it, or disable cgroup v1 (systemd.unified_cgroup_hierarchy=1)", c.name)
		}
	}
	return g.make(strconv.FormatUint(inc.Token(), 10), *l)
}

// hold moves a new guardian into its own cgroup. It returns nil if that is not possible.
func (g *cgroups) hold(guardian int) *cgroup {
	if g.dir == "" {
		return nil
	}
	c, err := g.make("guardian", sup.Limits{})
	if err == nil {
		if err = write(c.dir, "cgroup.procs", strconv.Itoa(guardian)); err == nil {
			return c
		}
		c.end(nil)
	}
	g.log.Warn("cannot move guardian into its cgroup", "error", err)
	return nil
}

// make creates a cgroup with a fresh name: a cgroup that was killed also kills processes cloned
// into it later.
func (g *cgroups) make(name string, l sup.Limits) (*cgroup, error) {
	c := &cgroup{dir: filepath.Join(g.dir, fmt.Sprintf("%s-%d", name, g.last.Add(1))), limits: l, fd: -1, log: g.log}
	if err := unix.Mkdir(c.dir, 0o755); err != nil {
		return nil, fmt.Errorf("cannot create a cgroup in %s: %w", g.dir, err)
	}
	if err := c.limit(); err != nil {
		_ = unix.Rmdir(c.dir)
		return nil, fmt.Errorf("limits: %w", err)
	}
	return c, nil
}

// A cgroup holds one incarnation.
type cgroup struct {
	dir    string
	limits sup.Limits
	fd     int // of dir
	log    hclog.Logger
}

// descriptor returns the cgroup's file descriptor for a spawn order, or -1.
func (c *cgroup) descriptor(s *spawn) int {
	if c == nil {
		return -1
	}
	s.InCgroup = true
	return c.fd
}

func (c *cgroup) limit() error {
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

// end kills the cgroup's processes, removes it and describes any limit it hit. c may be nil.
func (c *cgroup) end(quit <-chan struct{}) (note string) {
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
func (c *cgroup) empty(quit <-chan struct{}) {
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
	case <-time.After(roundEvery):
		return true
	}
}

func (c *cgroup) populated() bool { return c.count("cgroup.events", "populated") > 0 }

// note describes the limit that the cgroup hit, or returns "".
func (c *cgroup) note() string {
	switch {
	case c.limits.Memory > 0 && c.count("memory.events", "oom_kill") > 0:
		return fmt.Sprintf("killed by the kernel: it used more memory than its limit of %s", c.limits.Memory)
	case c.limits.PIDs > 0 && c.count("pids.events", "max") > 0:
		return fmt.Sprintf("reached its limit of %d processes", c.limits.PIDs)
	}
	return ""
}

// count returns a counter from a flat keyed cgroup file, or 0.
func (c *cgroup) count(file, name string) (n int) {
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
