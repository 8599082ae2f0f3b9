package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

// A keeper gives up after maxCrashes restarts, unless one of those processes has run for ten seconds.
const maxCrashes, stableAfter = 5, 11 * time.Second

// nodePID returns the child of the keeper that runs the node, or else the main process.
func (p *process) nodePID() int {
	if !p.hasKeeper {
		return p.pid
	}
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", p.pid)) // it may have exited
	for field := range strings.FieldsSeq(string(children)) {
		if args, _ := os.ReadFile("/proc/" + field + "/cmdline"); strings.Contains(string(args), "\x00start\x00--config\x00") {
			pid, _ := strconv.Atoi(field)
			return pid
		}
	}
	return p.pid
}

// helpers returns the children of the node, and those that its keeper has adopted.
func (n *Node) helpers() ([]proc.Process, error) {
	node, _ := n.PID()
	main, running := n.MainPID()
	if !running {
		return nil, ErrNotRunning
	}
	all, err := proc.All()
	return slices.DeleteFunc(all, func(p proc.Process) bool { return p.PPID != node && p.PPID != main || p.PID == node }), err
}

// Crash sends a signal to the node but not to its keeper, and waits until the process has ended.
func (n *Node) Crash(s syscall.Signal) error {
	n.mu.Lock()
	p := n.process
	n.mu.Unlock()
	if p == nil || !p.hasKeeper {
		return errors.New(n.Name + " has no keeper")
	}
	var pid int
	if err := await(n.Name+" to have a process", func() bool { pid = p.nodePID(); return pid != p.pid }); err != nil {
		return err
	}
	n.mu.Lock()
	p.crashes, p.crashedAt = p.recentCrashes()+1, time.Now()
	n.mu.Unlock()
	n.cluster.note(n.Name, history.Crashed, fmt.Sprintf("pid %d", pid))
	if err := syscall.Kill(pid, s); err != nil {
		return err
	}
	return await(n.Name+" to crash", func() bool { p, ok := proc.Get(pid); return !ok || p.Gone() })
}

func (p *process) recentCrashes() int {
	if time.Since(p.crashedAt) >= stableAfter {
		return 0
	}
	return p.crashes
}

// AwaitCrashBudget waits until the keeper would restart the node after each of some more crashes.
func (n *Node) AwaitCrashBudget(ctx context.Context, crashes int) error {
	n.mu.Lock()
	var wait time.Duration
	if p := n.process; p != nil && p.recentCrashes()+crashes > maxCrashes {
		wait = time.Until(p.crashedAt.Add(stableAfter))
	}
	n.mu.Unlock()
	return Pause(ctx, wait)
}

// UseKeepers restarts the nodes one by one with or without keepers, unless they run like that already.
func (c *Cluster) UseKeepers(ctx context.Context, use bool) error {
	if c.Keeper == use {
		return nil
	}
	c.Keeper = use
	for _, name := range c.Names() {
		n := c.Node(name)
		if err := errors.Join(n.Leave(ctx), n.Start(), c.Ready(ctx)); err != nil {
			return err
		}
	}
	return nil
}
