package privatenet

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// recordTTL is in seconds. The address of a name never changes.
	recordTTL = 600
	// maxOpenQueries bounds the queries of one container that wait for upstream servers.
	maxOpenQueries = 4096
	// maxSockets bounds the sockets that a Resolver opens to upstream servers.
	maxSockets = 4096
	// idleTimeout is how long a TCP client may take to send a query or to read a reply.
	idleTimeout = 10 * time.Second
	// acceptPause follows a failure to accept a client, as when no descriptor is left.
	acceptPause = 100 * time.Millisecond
)

// Resolver is the name server of a node's private containers. It answers the names in a container's hosts
// file, and forwards other queries. Several processes can serve the same sockets at once.
type Resolver struct {
	upstream func() []string
	sockets  chan struct{} // one element per socket to an upstream server
}

// NewResolver returns a resolver that opens at most the given number of sockets to the upstream servers.
func NewResolver(upstream func() []string, sockets int) *Resolver {
	return &Resolver{upstream, make(chan struct{}, min(sockets, maxSockets))}
}

// share is how many queries of one container are forwarded at once, so that it leaves room for others.
func (r *Resolver) share() int { return max(1, cap(r.sockets)*3/4) }

// ServeUDP reads queries until stop is done, and closes conn once it has answered them or ctx is done.
func (r *Resolver) ServeUDP(ctx, stop context.Context, conn net.PacketConn, hosts string) {
	defer conn.Close()
	var forwards sync.WaitGroup
	defer forwards.Wait()
	defer context.AfterFunc(stop, func() { _ = conn.SetReadDeadline(time.Now()) })()
	open, active := make(chan struct{}, maxOpenQueries), make(chan struct{}, r.share())
	buffer := make([]byte, dns.DefaultMsgSize)
	for {
		n, client, err := conn.ReadFrom(buffer)
		if err != nil {
			return
		}
		query := new(dns.Msg)
		if query.Unpack(slices.Clone(buffer[:n])) != nil || query.Response {
			continue
		}
		reply, servers := answerLocally(hosts, query)
		if reply != nil {
			sendUDP(conn, client, query, reply)
			continue
		}
		select {
		case open <- struct{}{}:
		default:
			continue // a client repeats a lost query, but gives up after a failure
		}
		forwards.Go(func() {
			defer func() { <-open }()
			sendUDP(conn, client, query, r.forward(ctx, "udp", servers, active, query))
		})
	}
}

func sendUDP(conn net.PacketConn, client net.Addr, query, reply *dns.Msg) {
	size := dns.MinMsgSize
	if options := query.IsEdns0(); options != nil {
		size = int(options.UDPSize())
	}
	reply.Truncate(size)
	if packet, err := reply.Pack(); err == nil {
		_, _ = conn.WriteTo(packet, client) // the client asks again
	}
}

// ServeTCP is like ServeUDP for a listener.
func (r *Resolver) ServeTCP(ctx, stop context.Context, l net.Listener, hosts string) {
	l = netutil.LimitListener(l, r.share())
	defer l.Close()
	var clients sync.WaitGroup
	defer clients.Wait()
	defer context.AfterFunc(stop, func() { l.Close() })()
	active := make(chan struct{}, r.share())
	for stop.Err() == nil {
		if conn, err := l.Accept(); err == nil {
			clients.Go(func() { r.serveClient(ctx, stop, &dns.Conn{Conn: conn}, active, hosts) })
		} else {
			poll.Sleep(stop, acceptPause)
		}
	}
}

// serveClient answers the queries on a TCP connection in turn.
func (r *Resolver) serveClient(ctx, stop context.Context, conn *dns.Conn, active chan struct{}, hosts string) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_ = conn.SetReadDeadline(time.Now().Add(idleTimeout)) // it fails only if reads fail too
	for {
		query, err := conn.ReadMsg()
		if err != nil {
			return
		}
		reply, servers := answerLocally(hosts, query)
		if reply == nil {
			reply = r.forward(ctx, "tcp", servers, active, query)
		}
		reply.Compress = true
		_ = conn.SetWriteDeadline(time.Now().Add(idleTimeout))
		if conn.WriteMsg(reply) != nil {
			return
		}
		if stop.Err() == nil {
			_ = conn.SetReadDeadline(time.Now().Add(idleTimeout))
		}
	}
}

func emptyReply(query *dns.Msg, code int) *dns.Msg {
	reply := new(dns.Msg).SetRcode(query, code)
	reply.RecursionAvailable = true
	return reply
}

// nameServersLine begins the comment in a hosts file that lists the container's own name servers, with commas between
// them. If the list is empty, nothing is forwarded. The file keeps this setting through restarts of the node.
const nameServersLine = "#nameservers="

// answerLocally returns no reply if a query must be forwarded, to the given servers or else to the host's. For a name
// in the hosts file, types other than A get an empty answer, because clients take NXDOMAIN for AAAA to mean that the
// name has no address at all.
func answerLocally(hosts string, query *dns.Msg) (_ *dns.Msg, servers []string) {
	// The host's servers may accept updates from the host, which a container must not send in its name.
	if query.Opcode != dns.OpcodeQuery || len(query.Question) != 1 {
		return emptyReply(query, dns.RcodeNotImplemented), nil
	}
	q := query.Question[0]
	text, err := os.ReadFile(hosts)
	if err != nil { // the container has exited, or no descriptor is left; either way, it may be an internal one
		return emptyReply(query, dns.RcodeServerFailure), nil
	}
	hasOwnServers := false
	for line := range strings.Lines(string(text)) {
		if list, found := strings.CutPrefix(strings.TrimSpace(line), nameServersLine); found {
			hasOwnServers = true
			for _, ip := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' }) {
				servers = append(servers, net.JoinHostPort(ip, "53"))
			}
		}
		addr, names, _ := strings.Cut(line, " ")
		if !slices.ContainsFunc(strings.Fields(names), func(name string) bool { return strings.EqualFold(name+".", q.Name) }) {
			continue
		}
		reply := emptyReply(query, dns.RcodeSuccess)
		if ip := net.ParseIP(addr).To4(); ip != nil && q.Qtype == dns.TypeA {
			reply.Answer = []dns.RR{
				&dns.A{
					Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: recordTTL}, A: ip,
				},
			}
		}
		return reply, nil
	}
	if hasOwnServers && len(servers) == 0 {
		return emptyReply(query, dns.RcodeNameError), nil
	}
	return nil, servers
}
