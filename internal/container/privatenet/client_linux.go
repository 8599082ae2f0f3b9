package privatenet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// A connection for a client of a published port is made inside the container's network, from the client's
// address. Its packets have a mark, which the kernel copies to the replies, and a routing rule delivers
// all marked packets locally. The container's own connections to that address are not affected.

// clientMark is that mark, and the number of the routing table.
const clientMark = 2

// ownIPv6 stands for the container's IPv6 address. Unlike ::1, it does not reach loopback ports.
var ownIPv6 = netip.MustParseAddr("fd73:7570::1")

// RouteReplies prepares the network of the calling thread for Dial. It may be repeated.
func RouteReplies() error {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	enable := func(setting string) error { return os.WriteFile("/proc/sys/net/"+setting, []byte("1"), 0) }
	// The headers of routes (rtmsg) and of rules (fib_rule_hdr) have the same layout.
	add := func(kind netlink.HeaderType, family, scope, action byte, values map[uint16]uint32) error {
		attributes := netlink.NewAttributeEncoder()
		for name, value := range values {
			attributes.Uint32(name, value)
		}
		body, _ := attributes.Encode() // numbers always encode
		_, err := conn.Execute(netlink.Message{
			Header: netlink.Header{Type: kind, Flags: netlink.Request | netlink.Acknowledge | netlink.Create | netlink.Excl},
			Data:   append([]byte{0: family, 4: clientMark, 6: scope, 7: action, 11: 0}, body...),
		})
		if errors.Is(err, unix.EEXIST) {
			return nil
		}
		return err
	}
	route := func(family byte, name string) error {
		const loopback = 1 // its index in every network
		return cmp.Or(enable(name+"/fwmark_reflect"),
			add(unix.RTM_NEWROUTE, family, unix.RT_SCOPE_HOST, unix.RTN_LOCAL, map[uint16]uint32{unix.RTA_OIF: loopback}),
			add(unix.RTM_NEWRULE, family, 0, unix.FR_ACT_TO_TBL, map[uint16]uint32{unix.FRA_FWMARK: clientMark, unix.FRA_PRIORITY: 1}))
	}
	_ = route(unix.AF_INET6, "ipv6") // without IPv6, Dial uses IPv4
	if err := cmp.Or(enable("ipv4/tcp_fwmark_accept"), route(unix.AF_INET, "ipv4")); err != nil {
		return fmt.Errorf("route the replies to clients: %w", err)
	}
	return nil
}

// Dial connects to the container in whose network it is called, from the address of ClientOf(ctx) if
// there is one.
func Dial(ctx context.Context, to netip.AddrPort) (*net.TCPConn, error) {
	client := ClientOf(ctx)
	if client.Is6() {
		if conn, err := dialFrom(ctx, client, netip.AddrPortFrom(ownIPv6, to.Port())); err == nil {
			return conn, nil
		}
		client = pseudoIPv4(client)
	}
	return dialFrom(ctx, client, to)
}

func dialFrom(ctx context.Context, from netip.Addr, to netip.AddrPort) (*net.TCPConn, error) {
	d := net.Dialer{KeepAlive: -1}
	if from.IsValid() {
		d.LocalAddr = &net.TCPAddr{IP: from.AsSlice()}
		d.Control = func(_, _ string, socket syscall.RawConn) (err error) {
			failed := socket.Control(func(fd uintptr) { // the options of IPv4 also apply to IPv6
				err = cmp.Or(unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, clientMark),
					unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_TRANSPARENT, 1),
					unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1))
			})
			return cmp.Or(failed, err)
		}
	}
	conn, err := d.DialContext(ctx, "tcp", to.String())
	tcp, _ := conn.(*net.TCPConn)
	return tcp, err
}
