package rpc

import (
	"context"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// callRoundTrips is the cost of a call on a new connection through a relay: three round trips to
// connect to the relay, and two each for TLS, the greeting and the call.
const callRoundTrips = 9

// SetTiming tells the port the cluster's lease TTL and the measured round-trip time, from which it
// derives its timeouts.
func (p *Port) SetTiming(ttl, rtt time.Duration) {
	p.ttl.Store(int64(ttl))
	p.rtt.Store(int64(rtt))
}

// RoundTrip returns the round-trip time given to SetTiming.
func (p *Port) RoundTrip() time.Duration { return time.Duration(p.rtt.Load()) }

// Timeout returns the timeout for a remote operation: the time allowed for the peer's work plus the
// network's share.
func (p *Port) Timeout(work time.Duration) time.Duration { return work + callRoundTrips*p.RoundTrip() }

// HandshakeTimeout returns the current limit for opening a connection. It also grows with the
// lease, because no round trip can be measured before the first connection.
func (p *Port) HandshakeTimeout() time.Duration {
	return max(p.Timeout(p.cfg.HandshakeTimeout), time.Duration(p.ttl.Load())/3)
}

// Ping measures one round trip to a node, excluding connection setup. Unlike the kernel's estimate,
// it includes proxies and relays.
func (p *Port) Ping(ctx context.Context, addr string, to sup.NodeName) (time.Duration, error) {
	cl, err := p.caller(ctx, target{addr: addr, to: to})
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, p.HandshakeTimeout())
	defer cancel()
	start := time.Now()
	// No version has this method, and every version rejects an unknown method without queueing it.
	_, err = cl.roundTrip(ctx, &request{Method: "ping"})
	return time.Since(start), err
}
