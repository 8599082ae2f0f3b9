//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"

	"golang.org/x/sys/unix"
)

// dialContainerPort is dialPort for a container with its own network, in which every listener is the
// command's.
func (r *Runner) dialContainerPort(ctx context.Context, t *task, port int) (*net.TCPConn, error) {
	conn, err := r.inContainer(t, func() (*net.TCPConn, error) { return dialFromBridge(ctx, uint16(port)) })
	if errors.Is(err, unix.ECONNREFUSED) && t.program.isPrivate() { // the program may listen only on its bridge address
		return r.dialService(ctx, t, port, uncached)
	} else if errors.Is(err, unix.ECONNREFUSED) {
		err = closedPortError(t, port, "the command is not listening on port %d in its container")
	}
	return conn, err
}

// containerDialer makes network probes run in a container's network.
func (r *Runner) containerDialer(t *task) dialFunc {
	return func(ctx context.Context, _, addr string) (_ net.Conn, err error) {
		host, service, _ := net.SplitHostPort(addr)
		port, _ := strconv.ParseUint(service, 10, 16)
		ips := []netip.Addr{ipv4Loopback, netip.IPv6Loopback()}
		if host != "localhost" {
			if ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host); err != nil {
				return nil, err
			}
		}
		conn, err := r.inContainer(t, func() (_ *net.TCPConn, firstErr error) {
			d := net.Dialer{KeepAlive: -1}
			for _, ip := range ips {
				conn, err := d.DialTCP(ctx, "tcp", netip.AddrPort{}, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
				if err == nil {
					return conn, nil
				}
				firstErr = cmp.Or(firstErr, err)
			}
			return nil, firstErr
		})
		if err != nil {
			return nil, err
		}
		return conn, nil
	}
}
