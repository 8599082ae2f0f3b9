//go:build linux

package daemon

import (
	"errors"
	"os"
	"slices"
	"time"
	"unsafe"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

const (
	// maxReaps bounds the children reaped in one turn.
	maxReaps = 1024
	// deepAfter is how long a killed child may take to exit before proc.KillTree is applied.
	deepAfter = 20 * time.Millisecond
)

// purge starts killing all descendants that are not spared.
func (w *reaper) purge() {
	w.dying()
	w.purging, w.sweepAt = true, 0
	for pid := range w.leaders {
		if !w.spares(pid) {
			_ = unix.Kill(-pid, unix.SIGKILL)
			w.killChild(pid, boottime.Now())
		}
	}
	for _, c := range w.waits {
		if !w.sparing || !c.keep {
			w.endWait(c)
		}
	}
	// A container cannot exit until the runtime has reaped the programs of probes and guests. The runtime is frozen
	// with the container, and is not a descendant.
	w.freezer.thaw()
}

// dying records when the current round of killing began.
func (w *reaper) dying() {
	if !w.purging && len(w.ending) == 0 {
		w.since = boottime.Now()
	}
}

// reap collects exited children and reports whether the guardian has no children left.
func (w *reaper) reap() (none bool) {
	for range maxReaps {
		pid, err := deadChild(unix.P_ALL, 0)
		if err != nil {
			return errors.Is(err, unix.ECHILD)
		}
		if pid == 0 || !w.reapChild(pid) {
			break
		}
	}
	return false
}

// reapChild reaps a child that has exited.
func (w *reaper) reapChild(pid int) bool {
	if c := w.leaders[pid]; c != nil && c.notify != nil && w.killed[pid] == 0 {
		w.readNotifications(c, maxNotifyReads)
		w.followMainPID(c)
	}
	c := w.leaders[pid]
	waits := c != nil && w.beginWait(c)
	if c != nil && !waits {
		// The unreaped zombie keeps its process group ID from being reused.
		_ = unix.Kill(-pid, unix.SIGKILL)
	}
	of := c
	if c == nil && len(w.ending) > 0 && !w.purging {
		of = w.rootOwner(pid)
	}
	var status unix.WaitStatus
	if got, err := unix.Wait4(pid, &status, unix.WNOHANG, nil); err != nil || got != pid {
		return false
	}
	if c == nil && of != nil && of.state == ended && status.Signaled() && status.Signal() == unix.SIGKILL {
		of.left = true
	}
	w.unwatchExit(pid)
	delete(w.owners, pid)
	delete(w.killed, pid)
	delete(w.pings, pid)
	if c != nil {
		delete(w.leaders, pid)
		c.status = uint32(status)
		if waits {
			c.state, w.waits[c.wait.group] = waiting, c
		} else {
			w.beginSweep(c)
		}
		if p := c.probe; p != nil {
			w.signal(p.id, unix.SIGKILL)
		}
		for g := range c.guests {
			w.signal(g.id, unix.SIGKILL)
		}
	}
	return true
}

// beginSweep makes the next sweep kill the remaining processes of a command.
func (w *reaper) beginSweep(c *command) {
	w.dying()
	w.closeNotifySocket(c.notify)
	c.state, w.ending[c] = ended, true
}

// deadChild returns an exited child without reaping it, or 0.
func deadChild(idType, id int) (int, error) {
	for {
		var info unix.Siginfo
		err := unix.Waitid(idType, id, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return 0, err
		}
		// The pid is the first field of siginfo's union, which is aligned as a pointer is.
		const align = unsafe.Alignof(uintptr(0))
		const union = (3*unsafe.Sizeof(int32(0)) + align - 1) / align * align
		return int(*(*int32)(unsafe.Add(unsafe.Pointer(&info), union))), nil
	}
}

// sweep kills the orphans of ended commands and reports the commands that have none left.
//
// Once a main process has exited, each of its descendants is at or below an orphan or a sibling.
// Their lists are exact: the kernel only appends to them, and only reaping removes entries.
func (w *reaper) sweep() {
	began := boottime.Now()
	if !w.purging && len(w.ending) == 0 || began < w.sweepAt {
		return
	}
	children, err := w.sweepCandidates()
	if err != nil {
		return // the next round tries again; nothing is reported on a guess
	}
	if w.purging {
		w.sweepAll(children, began)
	} else {
		w.sweepEnded(children, began)
	}
	w.sweepAt = boottime.Now() + 2*(boottime.Now()-began)
}

// sweepCandidates lists the children of the guardian that may have to be killed.
func (w *reaper) sweepCandidates() ([]int, error) {
	var affected [ForkThreads]bool
	for c := range w.ending {
		affected[c.thread] = true
	}
	children, err := w.orphans.List()
	for i, t := range w.threads {
		if err == nil && (w.purging || affected[i]) {
			var forked []int
			forked, err = t.children.List()
			children = append(children, forked...)
		}
	}
	return children, err
}

// sweepAll kills every child that is not spared.
func (w *reaper) sweepAll(children []int, t agent.Instant) {
	children = slices.DeleteFunc(children, w.spares)
	for _, pid := range children {
		w.killChild(pid, t)
	}
	if !slices.ContainsFunc(children, func(pid int) bool { return w.leaders[pid] == nil }) {
		w.reportEnded(nil)
	}
	w.purging = len(children) > 0
}

// sweepEnded kills the orphans of ended commands.
func (w *reaper) sweepEnded(children []int, t agent.Instant) {
	busy := map[*command]bool{}
	for _, pid := range children {
		if w.leaders[pid] == nil && w.mustKill(pid, busy) {
			w.killChild(pid, t)
			w.reapIfExited(pid) // reapExited misses siblings; the command stays busy for this round
		}
	}
	w.reportEnded(busy)
}

// reportEnded reports the ended commands that are not busy.
func (w *reaper) reportEnded(busy map[*command]bool) {
	for c := range w.ending {
		if !busy[c] && c.probe == nil && len(c.guests) == 0 { // else the next round
			c.state = gone
			if c.of != nil && c.of.probe == c {
				c.of.probe = nil
			} else if c.of != nil {
				delete(c.of.guests, c)
			}
			if w.waits[c.wait.group] == c {
				delete(w.waits, c.wait.group)
			}
			delete(w.ending, c)
			w.reportExit(c)
		}
	}
}

// killChild kills a child, and later its descendants if it is slow to exit.
func (w *reaper) killChild(pid int, t agent.Instant) {
	due, killed := w.killed[pid]
	switch {
	case !killed:
		_ = unix.Kill(pid, unix.SIGKILL)
	case t < due:
		return
	default:
		proc.KillTree(pid, 0)
	}
	w.killed[pid] = t + int64(deepAfter)
}

// reportStuck is called at each ping. It reports the killed children that have outlived a whole
// interval, since their commands' exits are withheld until they die.
func (w *reaper) reportStuck() {
	for pid := range w.killed {
		w.pings[pid]++
		if w.pings[pid] == 2 {
			stuck := &wire.Stuck{PID: pid}
			if c := w.rootOwner(pid); c != nil {
				stuck.ID = c.id
			}
			w.report(wire.Report{Stuck: stuck})
		}
	}
}

// mustKill reports whether an orphan must be killed, and adds the commands that wait for it to busy.
func (w *reaper) mustKill(pid int, busy map[*command]bool) (kill bool) {
	if owner := w.rootOwner(pid); owner != nil {
		if owner.state == ended {
			busy[owner] = true
		}
		return !owner.mayRun()
	}
	// An orphan that erased its mark may belong to any older command, and must not outlive it.
	// Probes and guests are exempt: they exit often, and their command outlives them.
	s, found := proc.ReadStat(pid)
	for c := range w.ending {
		if c.of == nil && (!found || c.start <= s.Start) {
			busy[c], kill = true, true
		}
	}
	return kill
}

// Waiting for any child makes the kernel visit all of them, which takes a millisecond with 2,000
// commands. In normal operation the guardian therefore learns of exits through pidfds.

// watchExit registers a forked child. Without a pidfd (before Linux 5.3), reapExited scans instead.
func (w *reaper) watchExit(pid int) {
	if fd, err := unix.PidfdOpen(pid, 0); err == nil {
		if unix.EpollCtl(w.exitPoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(pid)}) == nil {
			w.pidfds[pid] = fd
			return
		}
		unix.Close(fd)
	}
	w.unwatched[pid] = true
}

func (w *reaper) unwatchExit(pid int) {
	if fd, found := w.pidfds[pid]; found {
		_ = unix.EpollCtl(w.exitPoll, unix.EPOLL_CTL_DEL, fd, nil)
		unix.Close(fd)
	}
	delete(w.pidfds, pid)
	delete(w.unwatched, pid)
}

// reapExited reaps the main processes and orphans that have exited.
func (w *reaper) reapExited() {
	var events [maxReceives]unix.EpollEvent
	n, _ := unix.EpollWait(w.exitPoll, events[:], 0)
	for _, e := range events[:max(n, 0)] {
		if pid := int(e.Fd); !w.reapIfExited(pid) { // a debugger holds it; wait for SIGCHLD
			w.unwatchExit(pid)
			w.unwatched[pid] = true
		}
	}
	orphans, err := w.orphans.List()
	if err != nil || w.purging || len(w.unwatched) > 0 {
		w.reap()
		return
	}
	for _, pid := range orphans {
		w.reapIfExited(pid)
	}
}

func (w *reaper) reapIfExited(pid int) bool {
	dead, _ := deadChild(unix.P_PID, pid)
	return dead == pid && w.reapChild(pid)
}

// rootOwner returns the command or probe of a child of the guardian, or nil if it has lost its mark.
func (w *reaper) rootOwner(root int) *command {
	if c := w.leaders[root]; c != nil {
		return c
	}
	c := w.owners[root]
	if c == nil {
		c = w.marks[mark.ReadCommand(root, mark.OwnLimit())]
		if c == nil { // a survivor is also known by its group, which matters where marks do not work
			c = w.waits[proc.Group(root)]
		}
		if c != nil {
			w.owners[root] = c
		}
	}
	return c
}

// owner returns the command or probe that a process belongs to, or nil.
func (w *reaper) owner(pid int) *command {
	if root := proc.RootOf(pid, os.Getpid()); root != 0 {
		return w.rootOwner(root)
	}
	return nil
}

// A fence spares commands with on_disconnect: keep and their probes (K11). A process is spared only
// if it is positively identified as theirs, so a command cannot escape the fence by losing its mark.

// fence starts killing everything that must not outlive the lease.
func (w *reaper) fence() {
	for _, c := range w.commands {
		if !c.keep && c.state != gone {
			w.purge()
			return
		}
	}
	if len(w.leaders) == 0 && len(w.waits) == 0 { // otherwise unmarked orphans can only belong to keep commands
		w.purge()
	}
}

// spares reports whether a purge leaves a child of the guardian alone.
func (w *reaper) spares(root int) bool {
	if !w.sparing {
		return false
	}
	c := w.rootOwner(root)
	return c != nil && c.keep && c.mayRun()
}
