package fsm

import "time"

// These functions relate a lease to the network's round-trip time, rtt. H is the heartbeat interval.

// failoverRoundTrips is the number of sequential round trips between a renewal that a failing
// leader never answers and the next leader's first grant: three each for that renewal, the election
// with one split vote, the new leader's first entries, and the new renewal.
const failoverRoundTrips = 12

// Margin returns the lease time left after a worst-case leader failover on a network with the given
// round-trip time, if the leader commits renewals without batching them (L7). It is negative if the
// network is too slow for the lease.
func (l Lease) Margin(rtt time.Duration) time.Duration {
	const processing = 100 * time.Millisecond
	return time.Duration(l.TTL-l.H-l.Election()) - failoverRoundTrips*rtt - processing
}

// AllowsBatching reports whether the margin lets the leader delay a renewal by H to batch it.
func (l Lease) AllowsBatching(rtt time.Duration) bool { return l.Margin(rtt) >= time.Duration(l.H) }

// LateBelow returns the remaining lease time below which a renewal is late, and bulk work slows down (F3).
// It allows for the round trip of any network that leaves a Margin.
func (l Lease) LateBelow() int64 { return l.TTL - l.H - l.TTL/failoverRoundTrips }

// RecommendedTTL returns the TTL if it is long enough for the round-trip time. Otherwise it returns
// the shortest sufficient TTL in whole seconds, at most MaxLeaseTTL.
func (l Lease) RecommendedTTL(rtt time.Duration) time.Duration {
	for l.Margin(rtt) < 0 && l.TTL < int64(MaxLeaseTTL) {
		l.TTL = int64(time.Duration(l.TTL).Truncate(time.Second) + time.Second)
	}
	return time.Duration(l.TTL)
}

// GrantTimeout returns how long a renewal may go unanswered before the node looks for another route
// or leader.
func (l Lease) GrantTimeout(rtt time.Duration) time.Duration {
	d := time.Duration(l.TTL/20) + 3*rtt
	if l.AllowsBatching(rtt) {
		d += time.Duration(l.H)
	}
	return d
}
