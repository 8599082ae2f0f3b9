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
	// The pause doubles with each slow handshake in a row.
	firstDialPause = 500 * time.Millisecond
	maxDialPause   = 8 * time.Second
)

// backsOff reports whether a dial is subject to the backoff. Those for a tunnel are not, because it carries the
// traffic of a command that outlives the lease.
func (p *Port) backsOff(g greeting) bool {
	l := p.lineage.Load()
	if p.tls == nil || l == nil || g.forTunnel {
		return false
	}
	p.mu.Lock()
	isServer := p.raft != nil
	p.mu.Unlock()
	return !isServer && (*l).LeaseLeft() <= 0
}

// dialPath is one way to a node. Each has its own backoff, so that one that drops data does not block the others.
type dialPath struct {
	to, via sup.NodeName
	addr    string
}

// dialBackoff tracks the handshakes with each server.
type dialBackoff struct {
	mu    sync.Mutex
	paths map[dialPath]*pathBackoff // those on which a sync stream was asked for
}

type pathBackoff struct {
	overdue int           // the handshakes under way that are slow already
	pause   time.Duration // before jitter; 0 if the last handshake was quick
	until   time.Time     // the end of that pause
}

// allows reports whether a dial may begin.
func (b *dialBackoff) allows(path dialPath, c class, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.paths[path]
	if s == nil && c == classSync {
		if b.paths == nil {
			b.paths = map[dialPath]*pathBackoff{}
		}
		b.paths[path] = &pathBackoff{}
	}
	return s == nil || s.overdue == 0 && !now.Before(s.until)
}

// watch times a handshake that begins now, until the returned function is called.
func (b *dialBackoff) watch(ctx context.Context, path dialPath, roundTrip time.Duration) (ended func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.paths[path]
	if s == nil {
		return func() {}
	}
	if time.Since(s.until) > maxDialPause { // it belongs to an earlier outage
		s.pause = 0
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
		if isSlow {
			s.overdue--
		}
		switch {
		case ctx.Err() != nil: // the server skips an abandoned handshake, and may only be suspended
		case isSlow:
			s.lengthenPause(time.Now())
		default:
			s.pause, s.until = 0, time.Time{}
		}
	}
}

func (s *pathBackoff) lengthenPause(now time.Time) {
	if now.Before(s.until) { // the handshake ran beside the one that began this pause
		return
	}
	s.pause = min(max(2*s.pause, firstDialPause), maxDialPause)
	s.until = now.Add(s.pause/2 + rand.N(s.pause/2))
}
