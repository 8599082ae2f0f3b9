//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/daemon"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

const (
	// readyWithin bounds the start of a guardian.
	readyWithin = 10 * time.Second
	// writeWithin bounds sending one order. The guardian is killed if it expires.
	writeWithin = 5 * time.Second
	// silentFor is how long a guardian with an overdue spawn may stay silent before it is
	// considered hung.
	silentFor = 5 * time.Second
	// drainTimeout bounds reading the reports that a dead guardian left in the socket.
	drainTimeout = 100 * time.Millisecond
)

// guardian is the runner's handle on a guardian process.
type guardian struct {
	process *os.Process
	cgroup  *cgroup.Group // contains the guardian; may be nil
	conn    *net.UnixConn
	reports chan wire.Report // closed after the process is reaped and its reports are read
	since   time.Time
	version int // the format.Version of its binary, which is older than ours after a restart in place

	pidfd     int    // set if its parent is the keeper
	lockLimit uint64 // its hard RLIMIT_LOCKS, the base of command marks
}

// launch starts a guardian and waits until it is ready. On success only the guardian holds the lock.
func launch(c Config, timer int, groups *cgroup.Tree, record *runrecord.Record) (*guardian, error) {
	if c.Lock.file == nil {
		if err := c.Lock.acquire(context.Background(), readyWithin); err != nil {
			return nil, err
		}
	}
	g, err := fork(c, timer, record)
	if err != nil {
		return nil, fmt.Errorf("cannot start the guardian: %w", err)
	}
	g.cgroup = groups.ForGuardian(g.process.Pid) // like the mark, this must precede the first spawn
	if err := mark.OfNode(c.NodeID).Set(g.process.Pid); err != nil {
		c.Logger.Warn("cannot mark commands; they may survive if the guardian is killed", "error", err)
	}
	g.lockLimit = mark.Limit(g.process.Pid).Max
	if err := g.awaitHandshake(); err != nil {
		g.kill()
		g.wait()
		g.conn.Close()
		g.cgroup.End(nil)
		return nil, fmt.Errorf("cannot start the guardian: %w", err)
	}
	c.Lock.writePID(g.process.Pid)
	c.Lock.Release()
	return g, nil
}

// fork starts the guardian process with the descriptors that package wire numbers.
func fork(c Config, timer int, record *runrecord.Record) (*guardian, error) {
	null, err := unix.Open(os.DevNull, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: os.DevNull, Err: err}
	}
	opened := []int{null}
	defer func() { wire.CloseAll(opened) }()
	var firstErr error
	// keep records a descriptor to close after the fork, or else the first error.
	keep := func(fd int, err error) int {
		if err == nil {
			opened = append(opened, fd)
		}
		firstErr = cmp.Or(firstErr, err)
		return fd
	}
	lock := keep(dupOf(c.Lock.file))
	listener, crashes, self, memoryFD := null, null, null, null // /dev/null stands in for a missing descriptor
	if c.Listener != nil {
		listener = keep(dupOf(c.Listener))
	}
	if c.Crash != nil {
		crashes = keep(dupOf(c.Crash))
	}
	if fd, err := unix.PidfdOpen(inplace.MainPID(), 0); err == nil { // since Linux 5.3
		self = keep(fd, nil)
	}
	if fd, err := unix.Open(cgroup.OOMFile(), unix.O_RDONLY|unix.O_CLOEXEC, 0); err == nil { // it only explains a crash
		memoryFD = keep(fd, nil)
	}
	if firstErr != nil {
		return nil, os.NewSyscallError("fcntl F_DUPFD_CLOEXEC", firstErr)
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}
	opened = append(opened, pair[1])
	conn, err := unixConn(pair[0])
	if err != nil {
		return nil, err
	}
	files := make([]uintptr, wire.FDEnd)
	inherited := map[int]int{
		0: null, 1: null, 2: 2, // stdin, stdout and stderr
		wire.FDControl: pair[1], wire.FDTimer: timer, wire.FDMain: self, wire.FDLock: lock,
		wire.FDListener: listener, wire.FDCrash: crashes, wire.FDMemory: memoryFD,
	}
	for at, fd := range inherited {
		files[at] = uintptr(fd)
	}
	// Not through os/exec: it makes the descriptors blocking, and the listener's mode is shared with its owner.
	pid, err := syscall.ForkExec(c.Executable, []string{wire.ProcessName}, &syscall.ProcAttr{
		Env:   guardianEnvironment(c.Isolation, record),
		Files: files,
		Sys:   &syscall.SysProcAttr{Setsid: true, Cloneflags: c.Isolation.cloneFlags()},
	})
	if err != nil {
		conn.Close()
		if c.Isolation == PIDNamespace && errors.Is(err, unix.EPERM) {
			return nil, fmt.Errorf("clone: %w; exec.isolation: pid_namespace needs CAP_SYS_ADMIN, so grant that or set it to group", err)
		}
		return nil, os.NewSyscallError("fork "+c.Executable, err)
	}
	process, err := os.FindProcess(pid) // the PID cannot be reused until it is reaped
	if err != nil {
		conn.Close()
		return nil, err
	}
	return newGuardian(process, conn), nil
}

func newGuardian(process *os.Process, conn *net.UnixConn) *guardian {
	return &guardian{process: process, conn: conn, reports: make(chan wire.Report, 64), since: time.Now()}
}

func guardianEnvironment(i Isolation, record *runrecord.Record) []string {
	env := append([]string{wire.EnvGuardian + "=" + string(i)}, daemon.MutantEnv()...)
	if record != nil {
		env = append(env, wire.EnvRunRecord+"="+record.Path)
	}
	for _, entry := range os.Environ() {
		if !strings.HasPrefix(entry, "SUPNODE_") && !strings.HasPrefix(entry, wire.EnvGuardian) {
			env = append(env, entry)
		}
	}
	return env
}

// dupOf duplicates a descriptor without touching its mode: File and Fd would make a shared listener blocking, and its owner's
// Close would hang.
func dupOf(c syscall.Conn) (int, error) {
	duplicate := -1
	err := inplace.WithFD(c, func(fd int) (err error) {
		duplicate, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, wire.FDEnd)
		return err
	})
	return duplicate, err
}

// unixConn wraps a socket and takes ownership of it.
func unixConn(fd int) (*net.UnixConn, error) {
	file := os.NewFile(uintptr(fd), "control")
	defer file.Close()
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UnixConn), nil
}

func (g *guardian) awaitHandshake() error {
	_ = g.conn.SetReadDeadline(time.Now().Add(readyWithin))
	var r wire.Report
	buffer := make([]byte, wire.MaxMessage)
	n, err := g.conn.Read(buffer)
	if err == nil {
		err = wire.Decoder.Unmarshal(buffer[:n], &r)
	}
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("process exited during startup; main must call supnode.Guard or supnode.Main first")
	case err != nil:
		return fmt.Errorf("wait for handshake: %w", err)
	case r.Failed != "":
		return errors.New(r.Failed)
	case !r.Ready:
		return errors.New("unexpected message during handshake")
	}
	g.version = r.Version
	return g.conn.SetReadDeadline(time.Time{})
}

// forward passes the pending reports on. It returns false if more may follow.
func (g *guardian) forward(fd int, buffer []byte, gate sync.Locker) (ended bool) {
	for {
		var r wire.Report
		gate.Lock()
		n, err := unix.Read(fd, buffer)
		valid := n > 0 && wire.Decoder.Unmarshal(buffer[:n], &r) == nil
		if valid {
			g.reports <- r
		}
		gate.Unlock()
		if !valid && !errors.Is(err, unix.EINTR) {
			return !errors.Is(err, unix.EAGAIN)
		}
	}
}

// follow forwards the guardian's reports until it exits. It holds gate to read a report and to reap
// the guardian.
func (g *guardian) follow(gate sync.Locker) {
	defer close(g.reports)
	forwarded := make(chan struct{})
	go func() {
		defer close(forwarded)
		buffer := make([]byte, wire.MaxMessage)
		if raw, err := g.conn.SyscallConn(); err == nil {
			_ = raw.Read(func(fd uintptr) bool { return g.forward(int(fd), buffer, gate) })
		}
	}()
	// Wait for the exit without reaping, so that the PID stays valid while the runner is frozen.
	for errors.Is(unix.Waitid(unix.P_PID, g.process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil), unix.EINTR) {
	}
	if g.pidfd != 0 { // waitid has failed
		for n := 0; n < 1; {
			n, _ = unix.Poll([]unix.PollFd{{Fd: int32(g.pidfd), Events: unix.POLLIN}}, -1)
		}
		unix.Close(g.pidfd)
	}
	gate.Lock()
	g.wait()
	gate.Unlock()
	// A child between fork and exec may hold the socket open, so do not wait for EOF.
	_ = g.conn.SetReadDeadline(time.Now().Add(drainTimeout))
	<-forwarded
	g.conn.Close()
}

// wait reaps the guardian process.
func (g *guardian) wait() { _, _ = g.process.Wait() }

func (g *guardian) kill() { _ = g.process.Kill() }

// spawn asks the guardian to start a command, in group unless that is nil. more has the descriptors of
// stdin and stderr if s.Streams is set.
func (g *guardian) spawn(s *wire.Spawn, o *output, group *cgroup.Group, more ...int) error {
	if group.Frozen() { // the fork would block the guardian
		return errors.New("the command's cgroup is frozen")
	}
	s.InCgroup = group != nil
	if g.version < format.Version {
		if needs, field := format.Needs(s); needs > g.version {
			return fmt.Errorf("the node's guardian has version %d, which lacks %s; restart the node's service to replace it",
				g.version, field)
		}
	}
	return g.send(wire.Order{Spawn: s}, append([]int{o.write, group.FD()}, more...)...)
}

// send sends an order with descriptors, skipping those that are -1. If the write fails it kills the
// guardian, and the failure is handled as a lost guardian.
func (g *guardian) send(o wire.Order, given ...int) error {
	message, memoryFD, err := wire.EncodeOrder(format.For(o, g.version).(wire.Order))
	if err != nil {
		return err
	}
	fds := slices.DeleteFunc(given, func(fd int) bool { return fd < 0 })
	if memoryFD >= 0 { // a large order travels in a memory file
		defer unix.Close(memoryFD)
		fds = append(fds, memoryFD)
	}
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	_ = g.conn.SetWriteDeadline(time.Now().Add(writeWithin))
	if _, _, err := g.conn.WriteMsgUnix(message, rights, nil); err != nil {
		g.kill()
	}
	return nil
}

// check returns an error if this process cannot use the isolation mode.
func (i Isolation) check() error {
	switch i {
	case Group:
		return nil
	case PIDNamespace:
		if os.Geteuid() != 0 {
			return fmt.Errorf("exec.isolation: pid_namespace needs root; run supnode as root or set it to group")
		}
		return nil
	}
	return fmt.Errorf("exec.isolation: %q is not known; use group or pid_namespace", string(i))
}

// cloneFlags are the namespaces that the guardian is started in.
func (i Isolation) cloneFlags() uintptr {
	if i == PIDNamespace {
		return syscall.CLONE_NEWPID | syscall.CLONE_NEWNS
	}
	return 0
}

// guardianEnabled records that main called RunIfGuardian, so this binary can serve as a guardian.
var guardianEnabled atomic.Bool

// RunIfGuardian runs the guardian and exits if the process was started as one. Otherwise it returns
// immediately. A program that uses [Start] must call it first in main.
func RunIfGuardian() {
	guardianEnabled.Store(true)
	daemon.RunIfRequested()
}

// spawnWith is like spawn, with the streams of a console. Calling File.Fd makes the streams blocking, as
// programs expect.
func (g *guardian) spawnWith(s *wire.Spawn, streams console.Streams, group *cgroup.Group) error {
	s.Streams, s.Terminal = true, streams.Terminal
	stdin, stdout, stderr := streams.Files[0], streams.Files[1], streams.Files[2]
	return g.spawn(s, &output{write: int(stdout.Fd())}, group, int(stdin.Fd()), int(stderr.Fd()))
}

var errGuardianLost = errors.New("the guardian has exited")
