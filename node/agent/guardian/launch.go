//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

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
	cgroup  *cgroup // contains the guardian and commands without limits; may be nil
	conn    *net.UnixConn
	reports chan report // closed after the process is reaped and its reports are read
	since   time.Time

	lockLimit uint64 // its hard RLIMIT_LOCKS, the base of command marks
}

// launch starts a guardian and waits until it is ready. On success only the guardian holds the lock.
func launch(c Config, timer int, groups *cgroups, n *runRecord) (*guardian, error) {
	if c.Lock.file == nil {
		if err := c.Lock.acquire(context.Background(), readyWithin); err != nil {
			return nil, err
		}
	}
	g, err := fork(c, timer, n)
	if err != nil {
		return nil, fmt.Errorf("cannot start the guardian: %w", err)
	}
	g.cgroup = groups.hold(g.process.Pid) // like the mark, this must precede the first spawn
	if err := markOf(c.NodeID).put(g.process.Pid); err != nil {
		c.Logger.Warn("cannot mark commands; they may survive if the guardian is killed", "error", err)
	}
	g.lockLimit = lockLimit(g.process.Pid).Max
	if err := g.becomeReady(); err != nil {
		g.kill()
		g.wait()
		g.conn.Close()
		g.cgroup.end(nil)
		return nil, fmt.Errorf("cannot start the guardian: %w", err)
	}
	c.Lock.writePID(g.process.Pid)
	c.Lock.Release()
	return g, nil
}

func fork(c Config, timer int, n *runRecord) (*guardian, error) {
	var opened []int
	defer func() { closeAll(opened) }()
	keep := func(fd int, err error, what string) (int, error) {
		if err != nil {
			return -1, os.NewSyscallError(what, err)
		}
		opened = append(opened, fd)
		return fd, nil
	}
	fd, err := unix.Open("/dev/null", unix.O_RDWR|unix.O_CLOEXEC, 0)
	null, err := keep(fd, err, "open /dev/null")
	if err != nil {
		return nil, err
	}
	listener := null
	if c.Listener != nil {
		fd, err := dupOf(c.Listener)
		if listener, err = keep(fd, err, "dup listener"); err != nil {
			return nil, err
		}
	}
	crashes := null
	if c.Crash != nil {
		fd, err := dupOf(c.Crash)
		if crashes, err = keep(fd, err, "dup crash"); err != nil {
			return nil, err
		}
	}
	fd, err = unix.Open(memoryEvents(), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	memory, err := keep(fd, err, "open "+memoryEvents())
	if err != nil {
		return nil, err
	}
	fd, err = dupOf(c.Lock.file)
	lock, err := keep(fd, err, "dup lock")
	if err != nil {
		return nil, err
	}
	self := null
	if fd, err := unix.PidfdOpen(os.Getpid(), 0); err == nil { // since Linux 5.3
		self, _ = keep(fd, nil, "")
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
	files := make([]uintptr, fdEnd)
	for at, fd := range map[int]int{0: null, 1: null, 2: 2, fdControl: pair[1], fdTimer: timer, fdMain: self, fdLock: lock, fdListener: listener, fdCrash: crashes, fdMemory: memory} {
		files[at] = uintptr(fd)
	}
	// Not through os/exec: it makes the descriptors blocking, and the listener's mode is shared with its owner.
	pid, err := syscall.ForkExec(c.Executable, []string{guardianName}, &syscall.ProcAttr{
		Env:   guardianEnvironment(c.Isolation, n),
		Files: files,
		Sys:   &syscall.SysProcAttr{Setsid: true, Cloneflags: c.Isolation.cloneFlags()},
	})
	if err != nil {
		conn.Close()
		return nil, os.NewSyscallError("fork "+c.Executable, err)
	}
	process, err := os.FindProcess(pid) // the PID cannot be reused until it is reaped
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &guardian{process: process, conn: conn, reports: make(chan report, 64), since: time.Now()}, nil
}

func guardianEnvironment(i Isolation, n *runRecord) []string {
	env := append([]string{envGuardian + "=" + string(i)}, mutantEnv()...)
	if n != nil {
		env = append(env, envRunRecord+"="+n.path)
	}
	for _, entry := range os.Environ() {
		if !strings.HasPrefix(entry, "SUPNODE_") && !strings.HasPrefix(entry, envGuardian) {
			env = append(env, entry)
		}
	}
	return env
}

// dupOf duplicates a descriptor without touching its mode: File and Fd would make a shared listener blocking, and its owner's
// Close would hang.
func dupOf(c syscall.Conn) (int, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return -1, err
	}
	duplicate, failed := -1, error(nil)
	err = raw.Control(func(fd uintptr) {
		duplicate, failed = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, fdEnd)
	})
	return duplicate, errors.Join(err, failed)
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

func (g *guardian) becomeReady() error {
	_ = g.conn.SetReadDeadline(time.Now().Add(readyWithin))
	r, err := g.read(make([]byte, maxMessage))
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
	return g.conn.SetReadDeadline(time.Time{})
}

func (g *guardian) read(buffer []byte) (r report, err error) {
	n, err := g.conn.Read(buffer)
	if err != nil {
		return r, err
	}
	return r, decoder.Unmarshal(buffer[:n], &r)
}

// follow forwards the guardian's reports until it exits.
func (g *guardian) follow() {
	defer close(g.reports)
	said := make(chan struct{})
	go func() {
		defer close(said)
		buffer := make([]byte, maxMessage)
		for {
			r, err := g.read(buffer)
			if err != nil {
				return
			}
			g.reports <- r
		}
	}()
	g.wait()
	// A child between fork and exec may hold the socket open, so do not wait for EOF.
	_ = g.conn.SetReadDeadline(time.Now().Add(drainTimeout))
	<-said
	g.conn.Close()
}

// wait reaps the guardian process.
func (g *guardian) wait() { _, _ = g.process.Wait() }

func (g *guardian) kill() { _ = g.process.Kill() }

// send sends an order with descriptors, skipping those that are -1. If the write fails it kills the
// guardian, and the failure is handled as a lost guardian.
func (g *guardian) send(o order, given ...int) error {
	message, memory, err := encodeOrder(o)
	if err != nil {
		return err
	}
	var fds []int
	for _, fd := range given {
		if fd >= 0 {
			fds = append(fds, fd)
		}
	}
	if memory >= 0 {
		defer unix.Close(memory)
		fds = append(fds, memory)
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
