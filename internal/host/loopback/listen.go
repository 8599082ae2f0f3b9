package loopback

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/textutil"
)

// lookupTimeout bounds all lookups of one warning. The names that matter are in /etc/hosts.
const lookupTimeout = time.Second

// Port describes the node port of a configuration. All addresses are host:port.
type Port struct {
	Listen, Advertise string
	Servers           []string
}

// Warning explains that a host name binds the port to loopback, or returns "". Debian and Ubuntu map a
// host's own name to 127.0.1.1.
func (p Port) Warning(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return p.warning(func(addr string) netip.Addr {
		host, _, _ := net.SplitHostPort(addr)
		ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if len(ips) == 0 {
			return netip.Addr{}
		}
		firstIPv4 := slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Unmap().Is4() }) // as net.Listen chooses
		return ips[max(firstIPv4, 0)].Unmap()
	})
}

func (p Port) warning(resolve func(addr string) netip.Addr) string {
	if p.Listen == "" || textutil.IsLoopback(p.Listen) || textutil.IsLoopback(p.Advertise) {
		return "" // loopback is intended
	}
	bound := resolve(p.Listen)
	if !bound.IsLoopback() {
		return ""
	}
	others := slices.DeleteFunc(slices.Clone(p.Servers), func(addr string) bool { return addr == p.Advertise })
	isRemote := func(addr string) bool { return !resolve(addr).IsLoopback() }
	if len(others) > 0 && !slices.ContainsFunc(others, isRemote) {
		return "" // the cluster runs on one host
	}
	host, port, _ := net.SplitHostPort(p.Listen)
	return fmt.Sprintf("%s resolves to the loopback address %s on this host, so other hosts cannot reach the node port: "+
		"set rpc.listen to 0.0.0.0:%s and rpc.advertise to %s, or correct /etc/hosts", host, bound, port, p.Advertise)
}
