//go:build linux

package guardian

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"runtime"
	"time"

	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"golang.org/x/sys/unix"
)

// launchPoll is the interval at which a container that is starting is examined.
const launchPoll = 20 * time.Millisecond

// containerInit returns the first process of the container below conmon, or 0.
func containerInit(conmon int) int {
	for _, pid := range proc.Children(conmon) {
		if proc.NamespacePID(pid) == 1 {
			return pid
		}
	}
	return 0
}

// openNamespace is like os.Open, without the system calls that try to add the file to the poller.
func openNamespace(path string) (*os.File, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

// inNetwork calls f on a thread in a network namespace.
func inNetwork(namespace *os.File, f func()) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // if the thread cannot return to its own namespace, it stays locked and exits
		own, err := openNamespace("/proc/thread-self/ns/net")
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

// dialFromBridge connects to a loopback port of the current network from its bridge address. Images such
// as PostgreSQL's trust a client with a loopback address without a password, so the connection must not
// come from such an address.
func dialFromBridge(ctx context.Context, port uint16) (*net.TCPConn, error) {
	from, err := bridgeAddr()
	if err != nil {
		return nil, err
	}
	dialIPv4 := func() (*net.TCPConn, error) { return dialFrom(ctx, from, netip.AddrPortFrom(ipv4Loopback, port)) }
	conn, err := dialIPv4()
	if !errors.Is(err, unix.ECONNREFUSED) || privatenet.ClientOf(ctx).IsValid() {
		return conn, err
	}
	ipv6Conn, ipv6Err := dialFrom(ctx, netip.IPv6Loopback(), netip.AddrPortFrom(netip.IPv6Loopback(), port))
	if ipv6Err != nil {
		return nil, err
	}
	// The IPv6 connection comes from ::1, which the program may trust. Use it only if the program has not
	// opened an IPv4 listener in the meantime.
	if conn, err = dialIPv4(); errors.Is(err, unix.ECONNREFUSED) {
		return ipv6Conn, nil
	}
	ipv6Conn.Close()
	return conn, err
}
