package privatenet

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/host/inplace"
)

// Container describes a private container.
type Container struct {
	Addr        netip.Addr
	Names       []string // its own
	Siblings    []string
	IsInternal  bool     // it may connect only to its siblings
	NameServers []string // in place of the host's
}

// SetUp installs the rules, writes the hosts file and returns the listener for the siblings' addresses.
// The calling thread must be in the network of the container.
func (d Dir) SetUp(ctx context.Context, c Container) (inplace.Socket, error) {
	if err := NetworkRules().install(ctx, 0); err != nil {
		return nil, err
	}
	if c.IsInternal {
		if err := internalRules.install(ctx, 0); err != nil {
			return nil, err
		}
	}
	hosts := fmt.Sprintf("127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n%s %s\n", c.Addr, strings.Join(c.Names, " "))
	if c.IsInternal || len(c.NameServers) > 0 {
		hosts += nameServersLine + strings.Join(c.NameServers, ",") + "\n"
	}
	if host, ok := gateway(); ok && !c.IsInternal {
		hosts += host.String() + " host.containers.internal host.docker.internal\n"
	}
	if err := cmp.Or(os.WriteFile(d.Hosts(), []byte(hosts), 0o644), d.AddHosts(c.Siblings)); err != nil {
		return nil, err
	}
	var config net.ListenConfig
	config.SetMultipathTCP(false) // it has no SO_ORIGINAL_DST
	l, err := config.Listen(ctx, "tcp4", "127.0.0.1:1")
	if err != nil {
		return nil, err
	}
	return l.(*net.TCPListener), nil
}

// gateway returns the next hop of the default route of the calling thread's network.
func gateway() (netip.Addr, bool) {
	routes, _ := os.ReadFile("/proc/thread-self/net/route")
	for line := range strings.Lines(string(routes)) {
		if fields := strings.Fields(line); len(fields) > 2 && fields[1] == "00000000" {
			n, err := strconv.ParseUint(fields[2], 16, 32)
			return netip.AddrFrom4([4]byte(binary.NativeEndian.AppendUint32(nil, uint32(n)))), err == nil
		}
	}
	return netip.Addr{}, false
}

// Destination returns the address that a client of the listener has dialed.
func Destination(client *net.TCPConn) (netip.AddrPort, error) {
	var value *unix.IPv6Mreq // a buffer that is large enough for a sockaddr_in
	err := inplace.WithFD(client, func(fd int) (err error) {
		value, err = unix.GetsockoptIPv6Mreq(fd, unix.SOL_IP, unix.SO_ORIGINAL_DST)
		return err
	})
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("read the original destination: %w", err)
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte(value.Multiaddr[4:8])), binary.BigEndian.Uint16(value.Multiaddr[2:4])), nil
}
