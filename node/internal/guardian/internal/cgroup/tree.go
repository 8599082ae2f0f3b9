//go:build linux

// Package cgroup manages the cgroup v2 directories that contain and limit commands.
package cgroup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/api/phrase"
	"github.com/supnode/supnode/internal/host/inplace"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

const (
	// Special locations for Open, as in exec.cgroup.
	auto, off = "auto", "off"
	// ownLeaf is supnode's own cgroup. A cgroup that delegates controllers cannot contain
	// processes.
	ownLeaf = "supnode"
	// cpuPeriod is the CPU quota period in µs.
	cpuPeriod = 100_000
	// clearWithin bounds the wait for the processes that an earlier process left.
	clearWithin = 5 * time.Second
	// askWithin bounds a call to systemctl.
	askWithin = 2 * time.Second
)

// Tree manages a node's cgroups: one per guardian, and one per incarnation with limits. The other commands
// share a cgroup, which is the guardian's unless the node keeps a reserve of memory. Cgroups are never reused.
type Tree struct {
	dir         string // parent directory; empty if cgroups are unavailable
	why         string // why they are unavailable
	controllers []string
	last        atomic.Uint64
	log         hclog.Logger

	// SetReserve sets these three.
	capped        string // the parent of the cgroups under the cap; empty without a reserve
	reserve       int64
	memoryChanged chan struct{}
	writtenCap    int64 // belongs to KeepReserve; 0 if unknown

	reserveWarning atomic.Pointer[string]
	killedAt       atomic.Pointer[time.Time] // when endThrashing last killed
	mu             sync.Mutex                // guards shared
	shared         *Group
}

// Open sets up the node's cgroup. A failure is reported later, to commands that have limits.
func Open(where, nodeID string, log hclog.Logger) *Tree {
	g := &Tree{log: log}
	err := g.open(where, nodeID)
	if err != nil {
		g.dir, g.why = "", err.Error()
		log.Debug("resource limits are unavailable", "reason", g.why)
	}
	return g
}

func (g *Tree) open(where, nodeID string) (err error) {
	base := where
	switch where {
	case off:
		return errors.New("exec.cgroup is off")
	case "", auto:
		base, err = ownCgroup()
		if err != nil {
			return err
		}
	}
	g.controllers, err = readWords(filepath.Join(base, "cgroup.controllers"))
	if err != nil {
		return fmt.Errorf("%s is not a cgroup v2 directory: %w", base, err)
	}
	g.controllers = slices.DeleteFunc(g.controllers, func(c string) bool { return c != "memory" && c != "cpu" && c != "pids" })
	g.dir = filepath.Join(base, treeName(nodeID))
	ctx, cancel := context.WithTimeout(context.Background(), clearWithin)
	defer cancel()
	g.root().End(ctx.Done()) // left by a previous process
	err = os.MkdirAll(g.dir, 0o755)
	if err != nil {
		return fmt.Errorf("cannot create a cgroup in %s: %w", base, errors.Unwrap(err))
	}
	if where == "" || where == auto {
		leaf := filepath.Join(base, ownLeaf)
		err = cmp.Or(os.MkdirAll(leaf, 0o755), write(leaf, "cgroup.procs", strconv.Itoa(os.Getpid())),
			write(leaf, "cgroup.procs", strconv.Itoa(inplace.MainPID())))
		if err != nil {
			return err
		}
	}
	for _, dir := range []string{base, g.dir} {
		for _, c := range g.controllers {
			err := write(dir, "cgroup.subtree_control", "+"+c)
			if err != nil {
				return fmt.Errorf("cannot enable controller %s in %s: %w; the cgroup must contain no processes", c, dir, err)
			}
		}
	}
	return nil
}

// treeName returns the name of the directory that holds a node's cgroups.
func treeName(nodeID string) string { return "supnode-" + nodeID }

// root returns the directory of the node's cgroups as a Group.
func (g *Tree) root() *Group { return &Group{dir: g.dir, fd: -1, log: g.log} }

// KillAll kills processes until all the cgroups are empty. It leaves empty cgroups usable.
func (g *Tree) KillAll(quit <-chan struct{}) {
	if g.dir == "" {
		return
	}
	g.dropShared().End(quit)
	for _, dir := range []string{g.dir, filepath.Join(g.dir, commandsDir)} {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			if e.IsDir() && e.Name() != commandsDir {
				(&Group{dir: filepath.Join(dir, e.Name()), log: g.log}).Kill(quit)
			}
		}
	}
}

// Close removes the node's cgroups, which must be empty.
func (g *Tree) Close() {
	if g.dir != "" {
		g.dropShared().Remove()
		g.root().Remove()
	}
}

// ForCommand creates the cgroup of an incarnation. It returns nil if there are no limits.
func (g *Tree) ForCommand(l *sup.Limits, inc sup.Incarnation) (*Group, error) {
	if err := g.Check(l); err != nil || !needsGroup(l) {
		return nil, err
	}
	return g.Create(strconv.FormatUint(inc.Token(), 10), *l)
}

func needsGroup(l *sup.Limits) bool { return l != nil && *l != sup.Limits{OpenFiles: l.OpenFiles} }

// Check returns an error if the node cannot enforce the limits, which may be nil.
func (g *Tree) Check(l *sup.Limits) error {
	if !needsGroup(l) {
		return nil
	}
	if g.dir == "" {
		return fmt.Errorf("%s: %s", phrase.NoLimits, g.why)
	}
	for _, c := range []struct {
		name  string
		asked bool
	}{{"memory", l.Memory > 0}, {"cpu", l.CPUs > 0}, {"pids", l.PIDs > 0}} {
		if c.asked && !slices.Contains(g.controllers, c.name) {
			return fmt.Errorf("%s: its cgroup v2 has no controller %s; delegate it, or disable cgroup v1 (systemd.unified_cgroup_hierarchy=1)",
				phrase.NoLimits, c.name)
		}
	}
	return nil
}

// parentFor returns the directory for the cgroup of a command. root is the file system.
//
// A command with a limit on its memory cannot swap. On a host with swap, the cap would kill it although other
// programs could make room, so only its own limit bounds it there.
func (g *Tree) parentFor(l sup.Limits, root fs.FS) string {
	if g.capped == "" || l.Memory > 0 && hasSwap(root) {
		return g.dir
	}
	return g.capped
}

// ForGuardian moves a new guardian into its own cgroup. It returns nil if that is not possible.
func (g *Tree) ForGuardian(guardian int) *Group {
	if g.dir == "" {
		return nil
	}
	c, err := g.createIn(g.dir, "guardian", sup.Limits{})
	if err == nil {
		err = write(c.dir, "cgroup.procs", strconv.Itoa(guardian))
		if err == nil {
			return c
		}
		c.Remove()
	}
	g.log.Warn("cannot move guardian into its cgroup", "error", err)
	return nil
}

// Create creates a cgroup for commands.
func (g *Tree) Create(name string, l sup.Limits) (*Group, error) {
	return g.createIn(g.parentFor(l, os.DirFS("/")), name, l)
}

// createIn creates a cgroup with a fresh name: a cgroup that was killed also kills processes cloned
// into it later.
func (g *Tree) createIn(parent, name string, l sup.Limits) (*Group, error) {
	c, err := &Group{limits: l, fd: -1, log: g.log}, error(unix.EEXIST)
	for errors.Is(err, unix.EEXIST) { // skip the names of cgroups that could not be removed
		c.dir = filepath.Join(parent, fmt.Sprintf("%s-%d", name, g.last.Add(1)))
		err = unix.Mkdir(c.dir, 0o755)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot create a cgroup in %s: %w", parent, err)
	}
	err = c.limit()
	if err != nil {
		c.Remove()
		return nil, fmt.Errorf("limits: %w", err)
	}
	return c, nil
}

// OfProcess returns the cgroup v2 path of a process if one of the nodes created it, or "".
func OfProcess(pid int, nodes []string) string {
	path := pathOf(pid)
	for _, node := range nodes {
		if strings.Contains(path, "/"+treeName(node)+"/") {
			return path
		}
	}
	return ""
}

// KillProcess kills a process. It falls back to cgroup.kill if the process has changed its user.
func KillProcess(pid int, nodes []string) error {
	err := unix.Kill(pid, unix.SIGKILL)
	if !errors.Is(err, unix.EPERM) {
		return err
	}
	if path := OfProcess(pid, nodes); path != "" {
		if mount, failed := mountPoint(); failed == nil && write(filepath.Join(mount, path), "cgroup.kill", "1") == nil {
			return nil
		}
	}
	return err
}
