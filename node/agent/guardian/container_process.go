//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/supnode/supnode/node/agent/guardian/internal/proc"
	"golang.org/x/sys/unix"
)

// launchPoll is how often a stop looks for the program of a container that is starting.
const launchPoll = 20 * time.Millisecond

// containerProcesses returns the init process below conmon and the program that it runs. Either is 0
// if it does not exist.
func containerProcesses(conmon int) (init, main int) {
	for _, pid := range proc.Children(conmon) {
		if proc.NamespacePID(pid) == 1 {
			return pid, append(proc.Children(pid), 0)[0] // adopted orphans come later
		}
	}
	return 0, 0
}

// containerMain returns the PID of a container's program, or 0.
func (c *task) containerMain() int {
	_, main := containerProcesses(c.pid)
	return main
}

// signalContainer signals a container's program or its process group. It bypasses conmon and the init
// process, which forward only some signals.
func (c *task) signalContainer(s unix.Signal, main bool) {
	if pid := c.containerMain(); pid != 0 && (main || unix.Kill(-pid, s) != nil) {
		_ = unix.Kill(pid, s)
	}
}

// dialContainer connects from within the network namespace of a container that has its own.
func (r *Runner) dialContainer(ctx context.Context, c *task, addr string) (conn *net.TCPConn, err error) {
	r.mu.Lock()
	conmon := c.pid
	r.mu.Unlock()
	init, _ := containerProcesses(conmon)
	namespace, err := os.Open(proc.Path(init, "ns/net"))
	if err != nil {
		return nil, errors.New("the container is not running")
	}
	defer namespace.Close()
	host, service, _ := net.SplitHostPort(addr)
	port, _ := strconv.ParseUint(service, 10, 16)
	ips := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	if host != "localhost" {
		if ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host); err != nil {
			return nil, err
		}
	}
	var first error
	err = inNetwork(namespace, func() {
		for i, d := 0, (net.Dialer{KeepAlive: -1}); i < len(ips) && conn == nil; i++ {
			var err error
			if conn, err = d.DialTCP(ctx, "tcp", netip.AddrPort{}, netip.AddrPortFrom(ips[i].Unmap(), uint16(port))); i == 0 {
				first = err
			}
		}
	})
	if conn != nil {
		return conn, nil
	}
	return nil, errors.Join(err, first)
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
// command's. The mapped port of the host stands for container_port.
func (r *Runner) dialContainerPort(ctx context.Context, c *task, port int) (*net.TCPConn, error) {
	if strconv.Itoa(port) == c.program.Env[envHostPort] {
		port = c.program.ContainerPort
	}
	conn, err := r.dialContainer(ctx, c, fmt.Sprint("localhost:", port))
	if errors.Is(err, unix.ECONNREFUSED) {
		err = fmt.Errorf("the command is not listening on port %d in its container", port)
	}
	return conn, err
}

// containerDialer makes network probes run in a container's network.
func (r *Runner) containerDialer(c *task) dialing {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		conn, err := r.dialContainer(ctx, c, addr)
		if err != nil {
			return nil, err
		}
		return conn, nil
	}
}
