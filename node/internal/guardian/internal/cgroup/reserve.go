//go:build linux

package cgroup

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// A host that runs out of memory evicts the code of every process, including the node's, long before the kernel kills
// anything. The node then loses its lease. So the commands share a cgroup whose memory.max leaves a reserve. The kernel
// then reclaims and kills only inside that cgroup, which holds no guardian. Tree.parentFor names the commands that stay
// outside.

const (
	// commandsDir is that cgroup, in the directory of a Tree.
	commandsDir = "commands"
	// adjustInterval is how often the cap follows the memory that other programs use.
	adjustInterval = 2 * time.Second
	// fitMargin is how far the commands must be below a lower cap before it is written. It must be less than
	// headroom, or a cap that is just above their need would never be written.
	fitMargin = 4 << 20
)

// SetReserve makes later commands leave that many bytes of the host's memory free. Any reserve below 1 removes
// the cap. Call it once, before the first command is created.
func (g *Tree) SetReserve(bytes int64) {
	if g == nil || g.dir == "" {
		return
	}
	dir := filepath.Join(g.dir, commandsDir)
	_ = write(dir, "memory.high", "max") // a restart in place may have interrupted reclaim
	if bytes <= 0 || !slices.Contains(g.controllers, "memory") || !canStartInCgroup() {
		_ = write(dir, "memory.max", "max") // it exists only after a restart in place
		return
	}
	err := os.MkdirAll(dir, 0o755)
	for _, c := range g.controllers {
		err = errors.Join(err, write(dir, "cgroup.subtree_control", "+"+c))
	}
	if err != nil {
		g.log.Warn("cannot reserve memory for the node", "error", err)
		return
	}
	g.capped, g.reserve = dir, bytes
	g.memoryChanged = make(chan struct{}, 1)
}

// Shared returns the cgroup for the commands that have none of their own, or nil if they stay in the guardian's.
func (g *Tree) Shared() *Group {
	if g.capped == "" {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.shared == nil {
		var err error
		g.shared, err = g.Create("shared", sup.Limits{})
		if err != nil {
			g.log.Warn("cannot create a cgroup, so a command can use the node's reserve of memory", "error", err)
		}
	}
	return g.shared
}

// Caps reports whether the cap covers a process. In doubt, it reports false.
func (g *Tree) Caps(pid int) bool {
	membership, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	return g != nil && g.capped != "" && strings.Contains(string(membership), "/"+filepath.Base(g.dir)+"/"+commandsDir+"/")
}

// dropShared makes Shared create another cgroup, because one that was killed cannot be used again.
func (g *Tree) dropShared() *Group {
	g.mu.Lock()
	defer g.mu.Unlock()
	shared := g.shared
	g.shared = nil
	return shared
}

// AdjustCap makes KeepReserve look at the memory now. A command may need at once what another process has just freed.
func (g *Tree) AdjustCap() { poll.Notify(g.memoryChanged) }

// KeepReserve sets the cap, and adjusts it until quit is closed.
func (g *Tree) KeepReserve(quit <-chan struct{}) {
	if g.capped == "" {
		return
	}
	c := memoryCap{reserve: g.reserve, bytes: math.MaxInt64}
	var thrashing thrashDetector
	c.inherited, _ = readNumber(os.DirFS(g.capped), "memory.max")
	for {
		if m, err := readMemory(os.DirFS("/"), g.capped); err == nil { // otherwise the cap stays
			g.adjust(&c, m)
			if thrashing.isThrashing(m, max(c.bytes, g.writtenCap), time.Now()) {
				if g.endThrashing(c.bytes, m, quit) {
					c.noteKill(time.Now())
				}
				thrashing = thrashDetector{} // reclaim itself causes stalls
			}
		}
		select {
		case <-quit:
			return
		case <-g.memoryChanged:
		case <-time.After(adjustInterval):
		}
	}
}

func (g *Tree) adjust(c *memoryCap, m memory) {
	c.update(m, time.Now())
	if c.bytes >= g.writtenCap || m.held < c.bytes-fitMargin { // what endThrashing has added stays until the commands fit
		g.setCap(c.bytes)
	}
	warning := ""
	if c.isShort {
		warning = fmt.Sprintf("its commands use part of the %s that it reserves for itself, so a command that grows can stop the others; "+
			"move a child to another node, add memory, or lower exec.memory_reserve", sup.Size(c.reserve))
	}
	if old := g.reserveWarning.Swap(&warning); warning != "" && (old == nil || *old == "") {
		g.log.Warn("the node is short of memory", "reason", warning)
	}
}

// setCap writes a new cap. After an error, the next call tries again.
func (g *Tree) setCap(bytes int64) {
	if bytes == g.writtenCap {
		return
	}
	if err := write(g.capped, "memory.max", strconv.FormatInt(bytes, 10)); err != nil {
		g.log.Debug("cannot set the cap of the commands' memory", "error", err)
		return
	}
	g.writtenCap = bytes
}

// ReserveWarning says why the reserve is not kept, or returns "".
func (g *Tree) ReserveWarning() string {
	if warning := g.reserveWarning.Load(); warning != nil {
		return *warning
	}
	return ""
}
