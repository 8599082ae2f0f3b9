package privatenet

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"
)

const (
	// recordTTL is in seconds. The address of a name never changes.
	recordTTL = 600
	// maxQueries bounds a resolver's TCP connections, its lookups and its forwarded queries, each by itself.
	maxQueries = 64
)

// StartResolver runs a name server at Docker's address in the network of the calling thread, until ctx is
// done. It answers the names in the hosts file, and forwards other queries to the upstream servers.
func (d Dir) StartResolver(ctx context.Context, tasks *sync.WaitGroup, upstream func() []string) error {
	udp, err := net.ListenPacket("udp4", resolverAddr)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { udp.Close() })
	tcp, err := net.Listen("tcp4", resolverAddr)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { tcp.Close() })
	// Separate limits keep a silent upstream server from delaying the names of siblings.
	lookups, forwards := make(chan struct{}, maxQueries), make(chan struct{}, maxQueries)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		if len(query.Question) != 1 { // the server checks only the count in the header
			return
		}
		reply := withSlot(lookups, query, func() *dns.Msg { return lookUp(d.Hosts(), query) })
		if reply == nil {
			reply = withSlot(forwards, query, func() *dns.Msg { return forward(ctx, w.LocalAddr().Network(), upstream(), query) })
		}
		reply.RecursionAvailable, reply.Compress = true, true
		_ = w.WriteMsg(reply) // the client asks again
	})
	// They fail when their sockets are closed.
	tasks.Go(func() { _ = dns.ActivateAndServe(nil, udp, handler) })
	tasks.Go(func() { _ = dns.ActivateAndServe(netutil.LimitListener(tcp, maxQueries), nil, handler) })
	return nil
}

func withSlot(slots chan struct{}, query *dns.Msg, answer func() *dns.Msg) *dns.Msg {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return answer()
	default:
		return new(dns.Msg).SetRcode(query, dns.RcodeServerFailure)
	}
}

// lookUp returns nil unless the hosts file has the name. Types other than A get an empty answer, because
// clients take NXDOMAIN for AAAA to mean that the name has no address at all.
func lookUp(hosts string, query *dns.Msg) *dns.Msg {
	q := query.Question[0]
	text, _ := os.ReadFile(hosts) // it is gone once the container has exited
	for line := range strings.Lines(string(text)) {
		addr, names, _ := strings.Cut(line, " ")
		if !slices.ContainsFunc(strings.Fields(names), func(name string) bool { return strings.EqualFold(name+".", q.Name) }) {
			continue
		}
		reply := new(dns.Msg).SetReply(query)
		if ip := net.ParseIP(addr).To4(); ip != nil && q.Qtype == dns.TypeA {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: recordTTL}, A: ip}}
		}
		return reply
	}
	return nil
}

// forward gives each server the library's timeout of two seconds.
func forward(ctx context.Context, network string, servers []string, query *dns.Msg) *dns.Msg {
	client := dns.Client{Net: network, UDPSize: dns.DefaultMsgSize} // some servers exceed the size that was asked for
	for _, server := range servers {
		reply, _, err := client.ExchangeContext(ctx, query, server)
		if err == nil && reply.Rcode != dns.RcodeServerFailure && reply.Rcode != dns.RcodeRefused {
			return reply
		}
	}
	return new(dns.Msg).SetRcode(query, dns.RcodeServerFailure)
}

// HostNameServers returns the addresses of the name servers that the host uses now.
func HostNameServers() (servers []string) {
	if config, err := dns.ClientConfigFromFile("/etc/resolv.conf"); err == nil {
		for _, ip := range config.Servers {
			servers = append(servers, net.JoinHostPort(ip, config.Port))
		}
	}
	return servers
}
