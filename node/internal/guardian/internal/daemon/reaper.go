//go:build linux

package daemon

import (
	"errors"
	"maps"
	"os"
	"os/signal"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/host/fdtable"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

const (
	// maxReceives limits the orders handled per iteration, so that they cannot delay the fence.
	maxReceives = 64
	// roundEvery is the polling interval for killed processes. It backs off to slowRound.
	roundEvery, slowRound = 2 * time.Millisecond, 20 * time.Millisecond
	// repeatEvery is the interval at which unacknowledged exits are resent.
	repeatEvery = 500 * time.Millisecond
)

// reaper is the event loop of the guardian process. It forks, kills and reaps commands, one at a
// time.
type reaper struct {
	epoll   int
	sigchld int // an eventfd that SIGCHLD makes readable
	threads [ForkThreads]*forkThread
	orphans *proc.ThreadChildren // children of the main thread
	score   oomScore

	procHidesOthers bool // so that the commands of apps need no /proc of their own

	oomHistory oomHistory
	freezer    freezer

	session  sup.Session
	fired    bool          // the timer fired: no spawn until another session
	purging  bool          // all descendants are being killed
	sparing  bool          // purges spare keep commands; set when the first of them starts
	since    agent.Instant // when the current round of killing began
	commands map[uint64]*command
	marks    map[mark.Command]*command
	markPool mark.Pool
	leaders  map[int]*command      // running commands by pid
	owners   map[int]*command      // cached owners of orphans
	killed   map[int]agent.Instant // killed children, and when to kill their descendants too
	pings    map[int]int           // how many pings each killed child has outlived
	sweepAt  agent.Instant         // earliest next sweep; leaves CPU time for processes to exit
	ending   map[*command]bool     // commands in state ended
	waits    map[int]*command      // commands by process group, from state waiting until they are gone

	exitPoll  int          // an epoll descriptor for pidfds
	pidfds    map[int]int  // the pidfd of each forked child, by PID
	unwatched map[int]bool // forked children without a pidfd

	notifyPoll int              // an epoll descriptor for all notify sockets
	notifiers  map[int]*command // by descriptor

	out      []wire.Report // unsent reports; about two per command at most
	full     bool          // the control socket's buffer is full
	repeatAt agent.Instant
	buffer   []byte
}

// run is the main function of the guardian process. It returns the exit status.
func run(isolation string) int {
	w := &reaper{
		commands:  map[uint64]*command{},
		marks:     map[mark.Command]*command{},
		leaders:   map[int]*command{},
		owners:    map[int]*command{},
		ending:    map[*command]bool{},
		waits:     map[int]*command{},
		killed:    map[int]agent.Instant{},
		notifiers: map[int]*command{},
		pings:     map[int]int{},
		pidfds:    map[int]int{},
		unwatched: map[int]bool{},
		buffer:    make([]byte, 2*wire.MaxMessage),
	}
	if err := w.prepare(isolation); err != nil {
		w.report(wire.Report{Failed: err.Error()})
		w.flush()
		return 1
	}
	w.report(wire.Report{Ready: true, Version: format.Version})
	w.flush()
	go fdtable.Grow() // ends within milliseconds
	w.watch()
	w.end()
	return 0
}

// prepare makes the process a subreaper and hides its descriptors from commands.
func (w *reaper) prepare(isolation string) (err error) {
	if err := closeOnExec(wire.FDControl); err != nil {
		return err
	}
	w.procHidesOthers = account.ProcHidesOthers()
	w.score = readOOMScore() // before the fork threads copy the descriptor table
	if err := enterNamespace(isolation); err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return os.NewSyscallError("prctl subreaper", err)
	}
	raisePriority()
	w.oomHistory = oomHistory{oomKills(), oomKills()}
	// Caught and dropped, not ignored: an ignored signal would stay ignored in commands, which are stopped by SIGTERM.
	signal.Notify(make(chan os.Signal, 1), unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT,
		unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU)
	w.threads, err = startForkThreads()
	if err != nil {
		return err
	}
	w.orphans, err = proc.OpenThreadChildren(os.Getpid())
	if err != nil {
		return err
	}
	w.sigchld, err = sigchldEventFD()
	if err != nil {
		return err
	}
	for _, fd := range []*int{&w.epoll, &w.notifyPoll, &w.exitPoll} {
		*fd, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
		if err != nil {
			return os.NewSyscallError("epoll_create1", err)
		}
	}
	for _, fd := range []int{wire.FDControl, wire.FDTimer, wire.FDMain, w.sigchld, w.notifyPoll, w.exitPoll} {
		event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}
		if err := unix.EpollCtl(w.epoll, unix.EPOLL_CTL_ADD, fd, &event); err != nil && (fd != wire.FDMain || !errors.Is(err, unix.EPERM)) {
			return os.NewSyscallError("epoll_ctl", err)
		}
	}
	return nil
}

// sigchldEventFD makes an eventfd that becomes readable whenever a child changes state.
func sigchldEventFD() (int, error) {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return -1, os.NewSyscallError("eventfd", err)
	}
	died := make(chan os.Signal, 1)
	signal.Notify(died, unix.SIGCHLD)
	go func() { // lives as long as the process
		one := []byte{1, 0, 0, 0, 0, 0, 0, 0}
		for range died {
			_, _ = unix.Write(fd, one)
		}
	}()
	return fd, nil
}

// watch runs the event loop until supnode exits or closes the control socket.
func (w *reaper) watch() {
	for {
		ready := w.wait(w.freezer.thawIfDue(w.pollTimeout()))
		if ready[wire.FDMain] {
			return
		}
		if ready[wire.FDTimer] { // before any order: a process that was stopped fences first (A3)
			w.deadline()
		}
		if ready[wire.FDControl] && !w.receive() {
			return
		}
		if ready[w.notifyPoll] {
			w.pollNotifySockets()
		}
		if ready[w.sigchld] || ready[w.exitPoll] || w.purging || len(w.ending) > 0 {
			w.reapExited()
		}
		w.checkWaits()
		w.sweep()
		w.flush()
	}
}

// wait returns the ready descriptors. A timeout of -1 waits indefinitely.
func (w *reaper) wait(milliseconds int) (ready map[int]bool) {
	var events [8]unix.EpollEvent
	n, err := unix.EpollWait(w.epoll, events[:], milliseconds)
	if err != nil { // EINTR; anything else shows as a failed read next
		return nil
	}
	ready = make(map[int]bool, n)
	for _, e := range events[:n] {
		switch int(e.Fd) {
		case w.sigchld:
			ready[w.sigchld] = true
			var count [8]byte
			_, _ = unix.Read(w.sigchld, count[:])
		case wire.FDControl:
			if e.Events&unix.EPOLLOUT != 0 {
				w.full = false
				w.await(unix.EPOLLIN)
			}
			ready[wire.FDControl] = e.Events&(unix.EPOLLIN|unix.EPOLLHUP|unix.EPOLLERR) != 0
		default:
			ready[int(e.Fd)] = true
		}
	}
	return ready
}

// pollTimeout returns the timeout of the next wait in milliseconds.
func (w *reaper) pollTimeout() int {
	switch {
	case w.purging || len(w.ending) > 0:
		if boottime.Now()-w.since > int64(10*slowRound) {
			return int(slowRound / time.Millisecond)
		}
		return int(roundEvery / time.Millisecond)
	case len(w.waits) > 0:
		return int(survivorPoll / time.Millisecond)
	case len(w.commands) > len(w.leaders): // exits to be acknowledged
		return int(repeatEvery / time.Millisecond)
	}
	return -1
}

// receive handles pending orders. It returns false once supnode has closed the socket.
func (w *reaper) receive() bool {
	for range maxReceives {
		n, fds, err := wire.Receive(wire.FDControl, w.buffer)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return true
		case err != nil || n == 0:
			return false
		}
		o, fds, err := wire.DecodeOrder(w.buffer[:n], fds)
		if err == nil && o.Audit != nil {
			err = w.audit(o.Audit.IDs)
		}
		if err != nil { // the runner speaks our version, so this is a bug or corruption
			os.Stderr.WriteString(wire.ProcessName + ": " + err.Error() + "\n")
			return false
		}
		w.handleOrder(o, fds)
		wire.CloseAll(fds)
	}
	return true
}

// audit returns an error unless the runner knows exactly the guardian's commands.
func (w *reaper) audit(ids []uint64) error {
	if !slices.Equal(slices.Sorted(slices.Values(ids)), slices.Sorted(maps.Keys(w.commands))) {
		return errors.New("the restarted supnode does not know the running commands")
	}
	return nil
}

func (w *reaper) handleOrder(o wire.Order, fds []int) {
	if o.Session != nil {
		w.enter(*o.Session)
	}
	if o.FreezeUntil != 0 {
		w.freezer.freeze(o.FreezeUntil, fds)
	}
	if o.Thaw {
		w.freezer.thaw()
	}
	if o.Spawn != nil {
		w.spawn(o.Spawn, fds)
	}
	if o.Signal != nil {
		w.handleSignal(o.Signal)
	}
	if c := w.commands[o.EndWait]; c != nil {
		c.wait.limit = 0
	}
	for _, id := range o.Acks {
		w.forget(id)
	}
	if o.Roll != 0 {
		w.callRoll(o.Roll)
	}
	if o.Ping {
		w.reap() // reapExited does not see the CLONE_PARENT siblings of running commands
		w.reportStuck()
		w.oomHistory.record(oomKills())
		w.report(wire.Report{Pong: true})
	}
}

// callRoll tells a new runner what its predecessor has left.
func (w *reaper) callRoll(roll int64) {
	w.freezer.thaw()
	for _, c := range w.commands {
		held := &wire.Held{Roll: roll, ID: c.id, PID: c.pid, Mark: c.mark, Adopted: c.adopted}
		if c.of != nil {
			held.Of, held.Guest = c.of.id, c.of.probe != c
			w.signal(c.id, unix.SIGKILL)
		}
		w.report(wire.Report{Held: held})
	}
	w.report(wire.Report{Held: &wire.Held{Roll: roll, Fired: w.fired, OOM: w.recentOOMKill()}})
	for _, c := range w.commands {
		if c.state == gone {
			w.reportExit(c)
		}
	}
}

// enter switches to a new session. Only keep commands should remain from the previous one (A4). Any
// others are killed, and spawns are refused until they are dead.
func (w *reaper) enter(s sup.Session) {
	if s == w.session {
		return
	}
	w.session, w.fired = s, false
	if len(w.leaders) > 0 || len(w.waits) > 0 || len(w.ending) > 0 {
		w.fence()
	}
}

// report queues a report for the runner.
func (w *reaper) report(r wire.Report) { w.out = append(w.out, r) }

// flush sends queued reports and periodically repeats unacknowledged exits.
func (w *reaper) flush() {
	if t := boottime.Now(); len(w.out) == 0 && t >= w.repeatAt {
		for _, c := range w.commands {
			if c.state == gone && t-c.told >= int64(repeatEvery) {
				w.reportExit(c)
			}
		}
		w.repeatAt = t + int64(repeatEvery)
	}
	for len(w.out) > 0 && !w.full {
		message, err := wire.Encoder.Marshal(w.out[0])
		if err != nil {
			panic(err) // reports always encode
		}
		err = unix.Sendmsg(wire.FDControl, message, nil, nil, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
		switch {
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			w.full = true
			w.await(unix.EPOLLIN | unix.EPOLLOUT)
		default:
			if n := w.out[0].Notified; n != nil {
				w.commands[n.ID].notify.pending = nil
			}
			w.out = w.out[1:] // sent, or supnode has exited, which the next iteration detects
		}
	}
}

// await sets the epoll events of the control socket.
func (w *reaper) await(events uint32) {
	_ = unix.EpollCtl(w.epoll, unix.EPOLL_CTL_MOD, wire.FDControl, &unix.EpollEvent{Events: events, Fd: wire.FDControl})
}
