//go:build linux

package daemon

import (
	"errors"
	"fmt"
	"os"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// command is the guardian's record of a command, from its fork until its exit is acknowledged.
type command struct {
	id      uint64
	pid     int // the main process and its process group
	key     sup.Key
	inc     sup.Incarnation
	mark    mark.Command
	thread  int // the index of the forkThread that has forked it
	state   commandState
	status  uint32        // wait status of the main process
	start   uint64        // clock ticks since boot, no later than its true start
	told    agent.Instant // when its exit was last reported
	of      *command      // the command whose probe or guest this one is, if any
	guests  map[*command]bool
	probe   *command      // its current probe, if any
	left    bool          // descendants outlived the main process
	notify  *notifySocket // nil unless it uses sd_notify
	keep    bool          // exempt from the fence
	adopted bool          // pid comes from MAINPID and may not lead a process group
	wait    survivorWait  // zero unless a stop has asked for it
}

// forget drops a command whose exit is acknowledged.
func (w *reaper) forget(id uint64) {
	c := w.commands[id]
	if c == nil || c.state != gone {
		return
	}
	delete(w.commands, id)
	if w.marks[c.mark] == c { // the next probe may have it already
		delete(w.marks, c.mark)
		w.markPool.Put(c.mark)
	}
}

type commandState uint8

const (
	running commandState = iota
	waiting              // the main process has exited in a stop, and the others may still finish
	ended                // the main process has exited; descendants are being killed
	gone                 // all processes are dead; the exit is reported until acknowledged
)

// mayRun reports whether the processes of a command are allowed to live.
func (c *command) mayRun() bool { return c.state == running || c.state == waiting }

// spawn starts a command, if the lease allows it at this moment (A2, A5).
func (w *reaper) spawn(s *wire.Spawn, fds []int) {
	if !boottime.TimerPending(wire.FDTimer) && s.Session == w.session {
		w.deadline() // the timer fired but has not been handled yet
	}
	if w.purging { // the purge may be complete by now
		w.sweepAt = 0
		w.reap()
		w.sweep()
	}
	of := w.commands[s.Of]
	late := s.Of != 0 && (of == nil || of.state != running || of.probe != nil && !s.Guest)
	unleased := s.Session != w.session || w.fired && !ignoresDeadline || w.purging
	probesKeep := of != nil && of.keep
	if unleased && !probesKeep || late {
		w.report(wire.Report{Started: &wire.Started{ID: s.ID, Refused: true}})
		return
	}
	need := 1
	if s.InCgroup {
		need = 2
	}
	if s.Streams {
		need += 2
	}
	if len(fds) != need { // the kernel drops descriptors that a process has no room for
		w.report(wire.Report{Started: &wire.Started{ID: s.ID, Errno: int(unix.EMFILE)}})
		return
	}
	if len(w.commands) >= 2*wire.MaxCommands+2*wire.MaxProbes { // running commands plus unacknowledged exits
		w.report(wire.Report{Started: &wire.Started{ID: s.ID, Errno: int(unix.EAGAIN)}})
		return
	}
	start := uint64(boottime.Now() / int64(proc.Tick))
	var m mark.Command
	if of != nil && !s.Guest {
		m = of.mark | mark.Probe
	} else {
		m = w.markPool.Get()
	}
	var pid int
	notify, err := w.openNotifySocket(s)
	if err == nil {
		err = w.threads[threadOf(m, s)].runWithFiles(fds, func(fds []int) (err error) {
			m.Inherit()
			pid, err = w.fork(s, fds)
			return err
		})
	}
	if err != nil {
		w.closeNotifySocket(notify)
		w.markPool.Put(m)
		errno := unix.EINVAL
		errors.As(err, &errno)
		failed := &wire.Started{ID: s.ID, Errno: int(errno)}
		if !errors.Is(errno, err) { // a wrapped error names its operation
			failed.Setup = err.Error()
		}
		w.report(wire.Report{Started: failed})
		return
	}
	c := &command{id: s.ID, pid: pid, key: s.Key, inc: s.Inc, mark: m, start: start, of: of, notify: notify, guests: map[*command]bool{}}
	c.keep, c.thread = s.Keep || probesKeep, threadOf(m, s)
	w.sparing = w.sparing || c.keep
	if notify != nil {
		w.notifiers[notify.fd] = c
	}
	if of != nil && s.Guest {
		of.guests[c] = true
	} else if of != nil {
		of.probe = c
	}
	w.commands[c.id], w.leaders[pid], w.marks[m] = c, c, c
	w.watchExit(pid)
	w.report(wire.Report{Started: &wire.Started{ID: s.ID, PID: pid, Mark: m}})
}

// handleSignal carries out an order to signal a command.
func (w *reaper) handleSignal(o *wire.Signal) {
	c, s := w.commands[o.ID], unix.Signal(o.Signal)
	switch {
	case c == nil:
	case c.state == waiting && s == unix.SIGKILL:
		w.endWait(c)
	case c.state != running:
	case o.Main:
		w.signalMain(c, s)
	default:
		if o.Wait > 0 {
			w.prepareWait(c, s, o.Wait)
		}
		w.signal(c.id, s)
	}
}

// signal signals the process group of a running command.
func (w *reaper) signal(id uint64, s unix.Signal) {
	c := w.commands[id]
	if c == nil || c.state != running {
		return
	}
	_ = unix.Kill(-c.group(), s)
	if s == unix.SIGKILL {
		w.killed[c.pid] = boottime.Now() + int64(deepAfter) // also stops it from passing its role to MAINPID
		_ = unix.Kill(c.pid, s)                             // it may have moved to another group
	}
}

// deadline fences at the end of the lease. Nothing starts until another session (A3).
func (w *reaper) deadline() {
	var count [8]byte
	_, _ = unix.Read(wire.FDTimer, count[:])
	if ignoresDeadline {
		return
	}
	if !w.fired && !w.session.IsZero() {
		s := w.session
		w.report(wire.Report{Lapsed: &s})
	}
	w.fired = true
	w.fence()
}

// reportExit reports that all processes of a command are dead.
func (w *reaper) reportExit(c *command) {
	c.told = boottime.Now()
	with := c.of != nil && (c.of.state != running || w.purging && !c.of.keep) // a purge reaps them in any order
	w.report(wire.Report{Exit: &wire.Exit{
		ID: c.id, Status: c.status, With: with, Left: c.left, Waited: c.wait.began != 0, Overdue: c.wait.overdue,
	}})
}

// end kills all descendants, then releases the port and finally the lock (P0). The next supnode
// process waits for the lock before it rewrites the run record.
func (w *reaper) end() {
	x := w.cause() // before the purge frees the memory
	w.sparing = false
	w.purge()
	for {
		if w.reap() {
			break
		}
		w.sweep()
		w.flush() // supnode is still reading during a clean shutdown
		w.waitForChild()
	}
	if x == nil {
		unix.Close(wire.FDListener)
	}
	runrecord.Read(os.Getenv(wire.EnvRunRecord)).Remove()
	path, _ := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", wire.FDLock))
	unix.Close(wire.FDLock)
	if x != nil {
		answer(x, path)
	}
}

// waitForChild waits up to one polling interval for a child to exit.
func (w *reaper) waitForChild() {
	sigchld := []unix.PollFd{{Fd: int32(w.sigchld), Events: unix.POLLIN}}
	_, _ = unix.Poll(sigchld, w.pollTimeout())
	var count [8]byte
	_, _ = unix.Read(w.sigchld, count[:])
}
