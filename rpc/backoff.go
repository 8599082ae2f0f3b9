package rpc

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// A TLS handshake costs a server far more than a renewal, so agents that look for a leader could keep small servers
// from electing one. An agent without a lease has no children to save by haste. It therefore spaces out its dials to
// a server for as long as the handshakes of that server are slow, whichever of its loops asks for them (A10).

const (
	// slowHandshake is how much longer than a round trip a handshake takes on a server that has a queue.
	slowHandshake = 50 * time.Millisecond
	// The pause doubles with each slow handshake in a row. It starts short, because a server that was only
	// suspended is quick again at once.
	firstDialPause = 500 * time.Millisecond
	maxDialPause   = 8 * time.Second
)

// backsOff reports whether a dial is subject to the backoff. Tunnels are not, because they carry the traffic of
// commands that outlive the lease.
func (p *Port) backsOff(c class) bool {
	l := p.lineage.Load()
	if p.tls == nil || l == nil || c == classTunnel {
		return false
	}
	p.mu.Lock()
	isServer := p.raft != nil
	p.mu.Unlock()
	holder, hasAgent := (*l).(interface{ LeaseLeft() time.Duration })
	return !isServer && hasAgent && holder.LeaseLeft() <= 0
}

// dialBackoff tracks the handshakes with each server.
type dialBackoff struct {
	mu      sync.Mutex
	servers map[sup.NodeName]*serverBackoff // the nodes that were asked for a sync stream
}

type serverBackoff struct {
	overdue int           // the handshakes under way that are slow already
	pause   time.Duration // before jitter; 0 if the last handshake was quick
	until   time.Time     // the end of that pause
}

// allows reports whether a dial may begin.
func (b *dialBackoff) allows(to sup.NodeName, c class, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.servers[to]
	if s == nil && c == classSync {
		if b.servers == nil {
			b.servers = map[sup.NodeName]*serverBackoff{}
		}
		b.servers[to] = &serverBackoff{}
	}
	return s == nil || s.overdue == 0 && !now.Before(s.until)
}

// watch times a handshake that begins now, until the returned function is called.
func (b *dialBackoff) watch(ctx context.Context, to sup.NodeName, roundTrip time.Duration) (ended func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.servers[to]
	if s == nil {
		return func() {}
	}
	var isSlow, isOver bool // guarded by mu
	timer := time.AfterFunc(roundTrip+slowHandshake, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if !isOver {
			isSlow = true
			s.overdue++
		}
	})
	return func() {
		timer.Stop()
		b.mu.Lock()
		defer b.mu.Unlock()
		isOver = true
		switch {
		case isSlow:
			s.overdue--
			s.lengthenPause(time.Now())
		case ctx.Err() == nil: // a handshake that was abandoned early shows nothing
			s.pause, s.until = 0, time.Time{}
		}
	}
}

func (s *serverBackoff) lengthenPause(now time.Time) {
	if now.Before(s.until) { // the handshake ran beside the one that began this pause
		return
	}
	s.pause = min(max(2*s.pause, firstDialPause), maxDialPause)
	s.until = now.Add(s.pause/2 + rand.N(s.pause/2))
}
