package rpc

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// lookupGrace is how long a dial waits for a lookup before it uses the addresses that it knows.
	lookupGrace = 20 * time.Millisecond
	// lookupTimeout lets the resolver try every name server, although no dial waits that long.
	lookupTimeout = time.Minute
	// nextAddressDelay is how long a dial waits for one address before it also tries the next.
	nextAddressDelay = 100 * time.Millisecond
	// maxHosts bounds the remembered names. It exceeds the limit on nodes.
	maxHosts = 16384
)

// hostDialer dials nodes by host name. It remembers their addresses, so that a slow or failed name
// server cannot keep a node from its leader and end its lease (A8).
type hostDialer struct {
	resolve resolveFunc
	dial    dialFunc
	ctx     context.Context   // ends all lookups
	start   func(func()) bool // runs a lookup, unless the port is closed

	mu    sync.Mutex       // guards hosts and their fields
	hosts map[string]*host // by host:port
}

// host holds what is known about one name. Its addresses include the port.
type host struct {
	resolved []string // by the last successful lookup
	good     string   // the last address that accepted a connection
	pending  *lookup
}

// lookup is a query that concurrent dials share. It outlives them, so that a late answer serves the
// next dial.
type lookup struct {
	began time.Time
	done  chan struct{}
	err   error // set before done is closed
}

func newHostDialer(p *Port) *hostDialer {
	d := &hostDialer{resolve: resolve, dial: dialTCP, ctx: p.ctx, start: p.start, hosts: map[string]*host{}}
	for name, addr := range p.cfg.KnownHosts {
		if _, err := netip.ParseAddrPort(addr); err == nil {
			d.hosts[name] = &host{good: addr}
		}
	}
	return d
}

// KnownHosts maps each host:port that was dialed by name to the IP address and port that last accepted
// a connection.
func (p *Port) KnownHosts() map[string]string {
	p.names.mu.Lock()
	defer p.names.mu.Unlock()
	known := map[string]string{}
	for name, h := range p.names.hosts {
		if h.good != "" {
			known[name] = h.good
		}
	}
	return known
}

// dialContext is the default for Config.Dial.
func (d *hostDialer) dialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(addr)
	if _, notIP := netip.ParseAddr(name); err != nil || name == "" || notIP == nil {
		return d.dial(ctx, network, addr)
	}
	h, l := d.refresh(addr)
	return d.dialFirst(ctx, network, h, l)
}

// refresh returns the record of a name and its pending lookup, which it starts if necessary.
func (d *hostDialer) refresh(addr string) (*host, *lookup) {
	d.mu.Lock()
	defer d.mu.Unlock()
	h := d.hosts[addr]
	if h == nil {
		if len(d.hosts) >= maxHosts { // a name without an address is the cheapest to forget
			maps.DeleteFunc(d.hosts, func(_ string, h *host) bool { return h.good == "" })
		}
		h = new(host)
		if len(d.hosts) < maxHosts {
			d.hosts[addr] = h
		}
	}
	if h.pending != nil {
		return h, h.pending
	}
	l := &lookup{began: time.Now(), done: make(chan struct{})}
	if !d.start(func() { d.runLookup(addr, h, l) }) {
		l.err = ErrClosed
		close(l.done)
		return h, l
	}
	h.pending = l
	return h, l
}

func (d *hostDialer) runLookup(addr string, h *host, l *lookup) {
	ctx, cancel := context.WithTimeout(d.ctx, lookupTimeout)
	defer cancel()
	resolved, err := d.resolve(ctx, addr)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		h.resolved = resolved
	}
	h.pending, l.err = nil, err
	close(l.done)
}

// nextAddress returns the best address that is not in tried, or "". The last good address comes first
// only while the name resolves to it, because the name may have moved to a replacement of the host.
func (d *hostDialer) nextAddress(h *host, tried []string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var first []string
	if slices.Contains(h.resolved, h.good) {
		first = []string{h.good}
	}
	for _, addr := range slices.Concat(first, h.resolved, []string{h.good}) {
		if !slices.Contains(tried, addr) {
			return addr
		}
	}
	return ""
}

type dialResult struct {
	addr string
	conn net.Conn
	err  error
}

// dialFirst returns the first connection that an address of h accepts. After lookupGrace, it waits for
// the lookup only if it knows no address, because a refusal must reach the caller at once.
func (d *hostDialer) dialFirst(ctx context.Context, network string, h *host, l *lookup) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	var dials sync.WaitGroup
	defer dials.Wait()
	defer cancel()
	results, answered := make(chan dialResult), l.done
	select {
	case <-answered:
		answered = nil
	case <-ctx.Done():
	case <-time.After(lookupGrace - time.Since(l.began)):
	}
	var tried []string
	var failure error
	for running := 0; ; {
		var next <-chan time.Time
		if addr := d.nextAddress(h, tried); addr != "" {
			tried, running, next = append(tried, addr), running+1, time.After(nextAddressDelay)
			dials.Go(func() { d.dialOne(ctx, network, addr, results) })
		}
		switch {
		case running == 0 && failure != nil:
			return nil, failure
		case running == 0 && answered == nil:
			return nil, &net.OpError{Op: "dial", Net: network, Err: l.err}
		}
		select {
		case <-next:
		case <-answered:
			answered = nil
		case <-ctx.Done():
			if len(tried) == 0 {
				return nil, &net.OpError{Op: "dial", Net: network, Err: fmt.Errorf("no answer from the name server: %w", ctx.Err())}
			}
			return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
		case r := <-results:
			if r.err == nil {
				d.mu.Lock()
				h.good = r.addr
				d.mu.Unlock()
				return r.conn, nil
			}
			running, failure = running-1, cmp.Or(failure, r.err)
		}
	}
}

func (d *hostDialer) dialOne(ctx context.Context, network, addr string, results chan<- dialResult) {
	conn, err := d.dial(ctx, network, addr)
	select {
	case results <- dialResult{addr, conn, err}:
	case <-ctx.Done():
		if err == nil {
			conn.Close() // another address was faster
		}
	}
}
