//go:build linux

package guardian

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/container/privatenet"
	"golang.org/x/sys/unix"
)

// Programs such as Redis and PostgreSQL trust a client with a loopback address. A connection for a client from another
// machine therefore comes from another address of the host.

// hostAddrsTTL is how long the list of the host's addresses is used.
const hostAddrsTTL = time.Second

var hostAddrs struct {
	sync.Mutex
	list     []netip.Addr
	listedAt time.Time
}

// sourceFor returns the address from which to connect to a local one.
func sourceFor(ctx context.Context, to netip.Addr) (netip.Addr, error) {
	if !to.IsLoopback() || !privatenet.ClientOf(ctx).IsValid() {
		return to, nil
	}
	hostAddrs.Lock()
	defer hostAddrs.Unlock()
	if time.Since(hostAddrs.listedAt) > hostAddrsTTL {
		hostAddrs.list, hostAddrs.listedAt = interfaceIPs(net.InterfaceAddrs), time.Now()
	}
	for _, addr := range hostAddrs.list {
		if addr.Is4() == to.Is4() && !addr.IsLoopback() && (addr.Is4() || addr.IsGlobalUnicast()) {
			return addr, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("the command listens on %s, and the host has no other address of that family from which to connect "+
		"for a client of another machine", to)
}

// dialFrom connects from a local address.
func dialFrom(ctx context.Context, from netip.Addr, to netip.AddrPort) (*net.TCPConn, error) {
	d := net.Dialer{KeepAlive: -1, Control: func(_, _ string, c syscall.RawConn) error {
		// Otherwise bind would take a port that stays unusable throughout TIME_WAIT.
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) })
	}}
	return d.DialTCP(ctx, "tcp", netip.AddrPortFrom(from, 0), to)
}
