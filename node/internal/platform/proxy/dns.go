package proxy

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/internal/poll"
)

// The sockets of a private container's name server. Their name is the path of its hosts file.
const KindDNSOverUDP, KindDNSOverTCP Kind = "dns/udp", "dns/tcp"

const (
	// dnsOverlap is how long a retired proxy still reads queries, so that a restart in place delays no lookup.
	// If the restart takes longer, the queries wait in the sockets.
	dnsOverlap = 3 * time.Second
	// filesPerLookup is the ratio of the proxy's descriptors to those that it may use for upstream name servers.
	filesPerLookup = 12
)

// listenDNS is listen for a name server. It continues while the node drains, because containers still run then.
func (s *server) listenDNS(m message, hosts *os.File) bool {
	path := m.Listener.Name // hosts is nil if the container has just exited
	if hosts != nil {
		path = fmt.Sprint("/proc/self/fd/", hosts.Fd()) // only root can enter its directory
	}
	if s.resolver == nil {
		s.resolver = privatenet.NewResolver(privatenet.HostNameServers, s.table.Load().Files/filesPerLookup)
	}
	var serve func(ctx, stop context.Context)
	if m.Listener.Kind == KindDNSOverUDP {
		conn, err := net.FilePacketConn(m.socket)
		if err != nil {
			return false
		}
		serve = func(ctx, stop context.Context) { s.resolver.ServeUDP(ctx, stop, conn, path) }
	} else {
		l, err := net.FileListener(m.socket)
		if err != nil {
			return false
		}
		serve = func(ctx, stop context.Context) { s.resolver.ServeTCP(ctx, stop, l, path) }
	}
	s.start(s.ctx, m.ID, func(ctx context.Context) {
		defer hosts.Close()
		stop, stopReading := context.WithCancel(ctx)
		s.serving.Go(func() {
			defer stopReading()
			select {
			case <-s.node.attached.Done():
				poll.Sleep(ctx, dnsOverlap)
			case <-ctx.Done():
			}
		})
		serve(ctx, stop)
	})
	return true
}
