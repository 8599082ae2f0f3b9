//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/node/agent/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// containerInit returns the first process of the container below conmon, or 0.
func containerInit(conmon int) int {
	for _, pid := range proc.Children(conmon) {
		if proc.NamespacePID(pid) == 1 {
			return pid
		}
	}
	return 0
}

// initOf is containerInit for callers outside the event loop.
func (r *Runner) initOf(c *task) int {
	r.mu.Lock()
	conmon := c.pid
	r.mu.Unlock()
	return containerInit(conmon)
}

// containerEnded reports whether a container has lost conmon or its first process. The kernel marks
// that process as exiting before it kills the others, so this is known before the guardian reports it.
func (r *Runner) containerEnded(c *task) bool {
	init, found := proc.ReadStat(r.initOf(c))
	return !found || init.Exiting()
}

// containerMain returns the PID of a container's program, or 0.
func (c *task) containerMain() int {
	init := containerInit(c.pid)
	if init == 0 || c.program.Init != nil && !*c.program.Init {
		return init
	}
	return append(proc.Children(init), 0)[0] // adopted orphans come later
}

// owns reports whether a process belongs to a task. Those of Exec are not below the guardian.
func (r *Runner) owns(c *task, pid int) bool {
	if owner := r.owner(pid); owner != nil {
		return owner == c
	}
	theirs, err := os.Readlink(proc.Path(pid, "ns/pid"))
	ours, _ := os.Readlink(proc.Path(r.initOf(c), "ns/pid"))
	return err == nil && theirs == ours && c.isContainer()
}

// signalContainer signals a container's program or its process group. It bypasses conmon and the init
// process, which forward only some signals.
func (r *Runner) signalContainer(c *task, s unix.Signal, main bool) {
	pid := c.containerMain()
	if pid == 0 {
		return
	}
	if main || unix.Kill(-pid, s) != nil {
		_ = unix.Kill(pid, s)
	}
	if suspends(s) && proc.NamespacePID(pid) != 1 { // catatonit starts its program with these signals blocked
		r.background(func() {
			if err := proc.UnblockHandled(pid, s); err != nil {
				r.config.Logger.Warn("cannot unblock a signal in a container; set init: false", "child", c.spawn.Key.String(), "signal", s, "error", err)
			}
		})
	}
}

// explainExecFailure gives a container whose init process could not start the program the exit status
// of docker run, and returns a suffix for the exit detail. catatonit does not name the program.
func (c *task) explainExecFailure(status syscall.WaitStatus) (syscall.WaitStatus, string) {
	if !c.isContainer() || c.tail == nil || c.bundles == nil || status.ExitStatus() != 1 {
		return status, ""
	}
	_, why, failed := strings.Cut(c.tail.String(), "failed to exec pid1: ")
	program := c.spawn.Mask().Apply(c.bundles.image.Program(sup.ExecArgs(c.program)))
	switch {
	case !failed:
		return status, ""
	case strings.HasPrefix(why, "No such file"):
		return 127 << 8, fmt.Sprintf(": the image has no program %.200q, or lacks its interpreter", program)
	}
	return 126 << 8, fmt.Sprintf(": the program %.200q cannot be executed", program)
}

// inContainer calls dial in the network namespace of a container that has its own.
func (r *Runner) inContainer(c *task, dial func() (*net.TCPConn, error)) (conn *net.TCPConn, err error) {
	namespace, err := os.Open(proc.Path(r.initOf(c), "ns/net"))
	if err != nil {
		return nil, podman.ErrNotRunning
	}
	defer namespace.Close()
	failed := inNetwork(namespace, func() { conn, err = dial() })
	return conn, cmp.Or(failed, err)
}

// inNetwork calls f on a thread in a network namespace.
func inNetwork(namespace *os.File, f func()) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread exits with the goroutine unless it gets back
		own, err := os.Open("/proc/thread-self/ns/net")
		if err == nil {
			defer own.Close()
			err = os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET))
		}
		if err == nil {
			f()
		}
		if err != nil || unix.Setns(int(own.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread()
		}
		result <- err
	}()
	return <-result
}

// dialContainerPort is dialPort for a container with its own network, in which every listener is the
// command's.
func (r *Runner) dialContainerPort(ctx context.Context, c *task, port int) (*net.TCPConn, error) {
	conn, err := r.inContainer(c, func() (*net.TCPConn, error) { return dialFromBridge(ctx, uint16(port)) })
	if errors.Is(err, unix.ECONNREFUSED) && c.program.isPrivate() { // it may listen only at its own name
		return r.dialService(ctx, c, port, 0)
	} else if errors.Is(err, unix.ECONNREFUSED) {
		err = r.closedPortError(c, port, "the command is not listening on port %d in its container")
	}
	return conn, err
}

var ipv4Loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// bridgeAddr returns the address of the container in whose network it is called.
func bridgeAddr() (netip.Addr, error) {
	for _, ip := range interfaceIPs(net.InterfaceAddrs) {
		if ip.Is4() && !ip.IsLoopback() {
			return ip, nil
		}
	}
	return netip.Addr{}, errors.New("the container has no IPv4 address")
}

// dialFromBridge connects to a loopback port of the current network from its bridge address. Images
// such as PostgreSQL's ask a client with a loopback address for no password.
func dialFromBridge(ctx context.Context, port uint16) (*net.TCPConn, error) {
	from, err := bridgeAddr()
	if err != nil {
		return nil, err
	}
	d := net.Dialer{KeepAlive: -1, Control: func(_, _ string, c syscall.RawConn) error {
		// Otherwise bind would take a port that stays unusable throughout TIME_WAIT.
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) })
	}}
	dialIPv4 := func() (*net.TCPConn, error) {
		return d.DialTCP(ctx, "tcp", netip.AddrPortFrom(from, 0), netip.AddrPortFrom(ipv4Loopback, port))
	}
	conn, err := dialIPv4()
	if !errors.Is(err, unix.ECONNREFUSED) {
		return conn, err
	}
	local, failed := d.DialTCP(ctx, "tcp", netip.AddrPort{}, netip.AddrPortFrom(netip.IPv6Loopback(), port))
	if failed != nil {
		return nil, err
	}
	// This connection comes from ::1, so it is only for a program that still has no IPv4 listener.
	if conn, err = dialIPv4(); errors.Is(err, unix.ECONNREFUSED) {
		return local, nil
	}
	local.Close()
	return conn, err
}

// containerDialer makes network probes run in a container's network.
func (r *Runner) containerDialer(c *task) dialing {
	return func(ctx context.Context, _, addr string) (_ net.Conn, err error) {
		host, service, _ := net.SplitHostPort(addr)
		port, _ := strconv.ParseUint(service, 10, 16)
		ips := []netip.Addr{ipv4Loopback, netip.IPv6Loopback()}
		if host != "localhost" {
			if ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host); err != nil {
				return nil, err
			}
		}
		conn, err := r.inContainer(c, func() (_ *net.TCPConn, first error) {
			d := net.Dialer{KeepAlive: -1}
			for _, ip := range ips {
				conn, err := d.DialTCP(ctx, "tcp", netip.AddrPort{}, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
				if err == nil {
					return conn, nil
				}
				first = cmp.Or(first, err)
			}
			return nil, first
		})
		if err != nil {
			return nil, err
		}
		return conn, nil
	}
}
