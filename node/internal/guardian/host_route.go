//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
	"golang.org/x/sys/unix"
)

const (
	// dialTimeout allows for SYN retransmissions after 1 and 3 seconds when a backlog overflows.
	dialTimeout = 5 * time.Second
	// routeTTL bounds how long a socket that joins the port with SO_REUSEPORT goes unnoticed. Every
	// other change is detected per connection.
	routeTTL = 100 * time.Millisecond
	// maxSourcePorts bounds the search for a source port that selects a socket on a shared port.
	maxSourcePorts = 1000
)

// route is an address at which a command accepts connections.
type route struct {
	to      netip.AddrPort
	device  uint32
	sockets []sockdiag.Inode // the command's listeners at this address
	shared  bool             // other processes listen there too, with SO_REUSEPORT
}

// preferRoute returns routes with the route to an address at the front.
func preferRoute(routes []route, to netip.AddrPort) []route {
	if i := slices.IndexFunc(routes, func(r route) bool { return r.to == to }); i > 0 {
		return slices.Concat(routes[i:i+1], routes[:i], routes[i+1:])
	}
	return routes
}

// dial connects, and checks the route before and afterwards. If the command's socket listens at both
// times, no other program can have received the connection.
func (r route) dial(ctx context.Context) (*net.TCPConn, error) {
	if r.current() {
		conn, err := r.connect(ctx)
		if err != nil || r.current() {
			return conn, err
		}
		conn.Close()
	}
	return nil, fmt.Errorf("the command stopped listening on %s", r.to)
}

func (r route) connect(ctx context.Context) (*net.TCPConn, error) {
	source, err := sourceFor(ctx, r.to.Addr())
	if err != nil {
		return nil, err
	}
	d := net.Dialer{KeepAlive: -1}
	switch {
	case r.shared:
	case source != r.to.Addr():
		return dialFrom(ctx, source, r.to)
	default:
		// DialTCP would bind to port 0 first, which is slower and excludes the ports in TIME_WAIT.
		conn, err := d.DialContext(ctx, "tcp", r.to.String())
		tcp, _ := conn.(*net.TCPConn)
		return tcp, err
	}
	// The kernel picks among SO_REUSEPORT sockets by hashing the source address.
	for range maxSourcePorts {
		from := netip.AddrPortFrom(source, 1<<15+rand.N[uint16](1<<15)) // a random port from 32768 up
		if from == r.to || !r.accepts(from) {
			continue
		}
		if conn, err := d.DialTCP(ctx, "tcp", from, r.to); !errors.Is(err, unix.EADDRINUSE) {
			return conn, err
		}
	}
	return nil, fmt.Errorf("the command shares %s with another process", r.to)
}

// accepts reports whether the kernel would give a connection from an address to the command.
func (r route) accepts(from netip.AddrPort) bool {
	found, _ := sockdiag.Query(0, r.to, from, r.device) // without flags, this finds the one listener that would accept
	return len(found) == 1 && slices.Contains(r.sockets, found[0].Inode)
}

// current reports whether the route still leads to the command.
func (r route) current() bool {
	if !r.shared && r.accepts(netip.AddrPort{}) {
		return true
	}
	all, _ := sockdiag.Listeners(int(r.to.Port()))
	sockets := sockdiag.Acceptors(r.to.Addr(), all)
	own := slices.DeleteFunc(sockets, func(i sockdiag.Inode) bool { return !slices.Contains(r.sockets, i) })
	return len(own) > 0 && (r.shared || len(own) == len(sockets))
}

// Dial connects to the command. It fails if the address now leads to another socket.
func (r *Route) Dial(ctx context.Context) (*net.TCPConn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return route{to: r.To, device: r.Device, sockets: []sockdiag.Inode{sockdiag.Inode(r.Socket)}}.dial(ctx)
}

// Listeners returns the sorted inodes of the sockets that listen on the route's port, whatever their addresses and
// owners are. It opens no connection.
func (r *Route) Listeners() (inodes []uint32, err error) {
	all, err := sockdiag.Listeners(int(r.To.Port()))
	for _, l := range all {
		inodes = append(inodes, uint32(l.Inode))
	}
	slices.Sort(inodes)
	return inodes, err
}
