package routing

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/supnode/supnode/node/internal/timeleft"
	sup "github.com/supnode/supnode/supervisor"
)

// This file spreads the handshakes that the agents of a large cluster make with a new leader (L7). Held
// streams (held.go) normally make them unnecessary. The pacing applies while a server holds none, and
// to the search that follows when no held stream has opened in time.
// In a small cluster, the stagger and all these waits are zero.

// stagger returns a wait of the given multiple of the stagger, which is zero in a small cluster. Every
// wait that delays a renewal for the sake of the servers' load comes from here.
func (r *Router) stagger(factor float64) time.Duration {
	wait := int64(factor * float64(r.peers.Stagger.Load()))
	return time.Duration(timeleft.BoundWait(wait, int64(r.LeaseLeft())))
}

// jitter returns a random delay that keeps the agents of a large cluster from dialing all at once.
func (r *Router) jitter() time.Duration { return rand.N(1 + r.stagger(1)) }

// reconnectDelay returns the pause before the search that follows a closed stream. Renewals are spread
// over H, so their age spreads the agents over the stagger in the order in which their leases expire.
// The oldest are due when the leader's process has taken H/2 to exit, as a large one does; after a slower
// exit, some jitter remains so that they do not delay the election. The pause ends when a grant is overdue.
func (s *stream) reconnectDelay() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	delay := s.router.jitter()
	if !s.renewed.IsZero() {
		age := float64(time.Since(s.renewed)) / float64(s.router.peers.Lease().H)
		delay = max(delay/4, s.router.stagger(1.5-age))
	}
	if len(s.pending) > 0 {
		delay = min(delay, time.Until(s.pending[0].due))
	}
	return delay
}

// successor asks a random follower for the leader. It returns "" unless that differs from the previous
// one.
func (r *Router) successor(ctx context.Context, previous sup.NodeName, timeout time.Duration) sup.NodeName {
	followers := slices.DeleteFunc(slices.Clone(r.peers.Book.Names()), func(n sup.NodeName) bool { return n == previous })
	if len(followers) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	who, err := r.peers.Who(ctx, r.peers.Server(followers[rand.IntN(len(followers))]))
	if err != nil || who.Leader == previous {
		return ""
	}
	return who.Leader
}

// firstChoice returns the server to dial first, and how long no other attempt begins unless that one fails.
// The new leader of a large cluster has a TLS handshake with every agent ahead of it, and a second attempt
// would only lengthen that queue.
func (r *Router) firstChoice(successor sup.NodeName) (sup.NodeName, time.Duration) {
	if successor != "" {
		return successor, headStart + r.stagger(8)
	}
	return r.LeaderName(), headStart + r.stagger(0.25)
}

// relayDelay returns how long only a direct stream to leader is attempted. The new leader of a large
// cluster is slow because everyone dials it, and relayed attempts would triple that work.
func (p *dialPlan) relayDelay(leader sup.NodeName, interval time.Duration) time.Duration {
	if p.failing[leader] {
		return interval / 4
	}
	return interval/4 + p.stagger(1)
}
