package privatenet

import (
	"cmp"
	"context"
	"net"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	// forwardTimeout bounds a forwarded query. It is as long as both attempts of glibc.
	forwardTimeout = 10 * time.Second
	// nextServerAfter is how long a server may be silent before the next one is asked as well.
	nextServerAfter = time.Second
	// denialAfter is how long the answer that a name does not exist waits for an earlier server, which may
	// know private names. It is shorter than the 5 s after which clients give up an attempt.
	denialAfter = 4 * time.Second
)

// forward returns the reply of the servers, which default to the upstream ones. It first waits for room in active.
func (r *Resolver) forward(ctx context.Context, network string, servers []string, active chan struct{}, query *dns.Msg) *dns.Msg {
	if len(servers) == 0 {
		servers = r.upstream()
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	select {
	case active <- struct{}{}:
		defer func() { <-active }()
		reply := askInTurn(ctx, servers, func(ctx context.Context, server string) *dns.Msg {
			return r.exchange(ctx, network, server, query.Copy()) // packing modifies it
		})
		if reply != nil {
			return reply
		}
	case <-ctx.Done():
	}
	return emptyReply(query, dns.RcodeServerFailure)
}

// askInTurn asks the first server and, if that fails or is slow, the others. A nil reply is a failure.
func askInTurn(ctx context.Context, servers []string, ask func(ctx context.Context, server string) *dns.Msg) *dns.Msg {
	if len(servers) == 0 {
		return nil
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	denial := time.After(denialAfter)
	first, others := make(chan *dns.Msg, 1), make(chan *dns.Msg, 1)
	tasks.Go(func() { first <- ask(ctx, servers[0]) })
	askOthers := sync.OnceFunc(func() { tasks.Go(func() { others <- askInTurn(ctx, servers[1:], ask) }) })
	slow := time.After(nextServerAfter)
	for {
		select {
		case <-slow:
			askOthers()
		case reply := <-first:
			if reply != nil {
				return reply
			}
			askOthers()
			return <-others
		case reply := <-others:
			if reply == nil {
				return <-first
			} else if reply.Rcode != dns.RcodeNameError {
				return reply
			}
			select {
			case preferred := <-first:
				return cmp.Or(preferred, reply)
			case <-denial:
				return reply
			}
		}
	}
}

// exchange returns nil if a server fails or refuses to answer. Each query has its own socket, whose random port
// makes a reply hard to forge.
func (r *Resolver) exchange(ctx context.Context, network, server string, query *dns.Msg) *dns.Msg {
	select {
	case r.sockets <- struct{}{}:
		defer func() { <-r.sockets }()
	case <-ctx.Done():
		return nil
	}
	// Some servers exceed the size that was asked for.
	client := dns.Client{Net: network, UDPSize: dns.DefaultMsgSize, Timeout: forwardTimeout}
	conn, err := client.DialContext(ctx, server)
	if err != nil {
		return nil
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })() // the library obeys only the deadline
	reply, _, err := client.ExchangeWithConnContext(ctx, query, conn)
	if err != nil || reply.Rcode == dns.RcodeServerFailure || reply.Rcode == dns.RcodeRefused {
		return nil
	}
	reply.RecursionAvailable = true
	return reply
}

// HostNameServers returns the addresses of the name servers that the host uses now.
func HostNameServers() (servers []string) {
	config, err := dns.ClientConfigFromFile("/etc/resolv.conf")
	if err != nil || len(config.Servers) == 0 {
		return []string{"127.0.0.1:53"} // the default of the C library
	}
	for _, ip := range config.Servers {
		servers = append(servers, net.JoinHostPort(ip, config.Port))
	}
	return servers
}
