package routing

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// A node without a current replica sends its stale reads to a server that is known to be alive and current. The
// lease proves that of the leader. But the leader of a large cluster needs its time for renewals, and a relayed node
// cannot call it directly. Those nodes check a follower instead, at most once per lease and only while they read.
//
// The agents of a large cluster must not all call or dial at once, least of all in an election. They keep
// their source while the leader changes.

// checksAtLeader is for how many checks, on average, an agent of a large cluster keeps a source that has become
// the leader. That spreads the handshakes with the followers.
const checksAtLeader = 8

// ReadSource is a server for stale reads.
type ReadSource struct {
	Name sup.NodeName // empty if no server is known to be current
	// Connected is done when the node's connection to the leader changes.
	Connected context.Context
	// MaxWait is how long a read may wait for events before the node must choose again. It is 0 if Connected
	// reveals a failure of the server.
	MaxWait time.Duration
}

// sourceChoice holds the result of the last check.
type sourceChoice struct {
	lock      chan struct{} // guards the fields below, and is held during a check
	name      sup.NodeName
	leader    sup.NodeName // at the time of the check
	checkedAt time.Time
}

// QuickReadSource is ReadSource for a read that does not wait for events. Without a leader it checks no server,
// because it would only wait for the silent ones. Event polls need that check, which paces them in an election.
func (r *Router) QuickReadSource(ctx context.Context) ReadSource {
	if leader, connected := r.Connection(); leader == "" {
		return ReadSource{Connected: connected}
	}
	return r.ReadSource(ctx)
}

// ReadSource chooses the server for a stale read. The caller reports a failed read with Book.MarkFailed.
func (r *Router) ReadSource(ctx context.Context) ReadSource {
	leader, connected := r.Connection()
	isLarge := r.peers.Stagger.Load() > 0
	sparesLeader := isLarge || r.Relay() != ""
	ttl := time.Duration(r.peers.Lease().TTL)
	switch {
	case leader == "" && !isLarge || leader == r.peers.Name:
		return ReadSource{Connected: connected, MaxWait: ttl}
	case !sparesLeader && !r.peers.Book.HasFailed(leader):
		return ReadSource{Name: leader, Connected: connected}
	}
	s := &r.source
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return ReadSource{Connected: connected, MaxWait: ttl}
	}
	isDue := s.leader != leader || time.Since(s.checkedAt) >= ttl
	isElecting := isLarge && s.name != "" && (leader == "" || r.LeaderIsNew())
	if isDue && !isElecting || r.peers.Book.HasFailed(s.name) {
		staysAtLeader := isLarge && s.name == leader && !r.peers.Book.HasFailed(leader) && rand.N(checksAtLeader) > 0
		s.name = r.firstCurrent(ctx, r.sourceCandidates(leader, s.name, sparesLeader && !staysAtLeader))
		s.leader, s.checkedAt = leader, time.Now()
		if ctx.Err() != nil { // the next read must finish the check
			s.checkedAt = time.Time{}
		}
	}
	// Canceling a call can close its connection, and an election is the worst time for a new handshake.
	return ReadSource{Name: s.name, Connected: context.Background(), MaxWait: ttl}
}

// sourceCandidates returns the other servers, the most suitable first. Equal ones have a random order, which
// spreads the agents over the followers.
func (r *Router) sourceCandidates(leader, previous sup.NodeName, sparesLeader bool) []sup.NodeName {
	rank := func(name sup.NodeName) int {
		switch {
		case name == leader && !sparesLeader:
			return 0
		case name == leader:
			return 4
		case r.peers.Book.HasFailed(name):
			return 3
		case name == previous: // it has an open connection
			return 1
		}
		return 2
	}
	names := slices.DeleteFunc(r.peers.Book.Names(), func(name sup.NodeName) bool { return name == r.peers.Name })
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	slices.SortStableFunc(names, func(a, b sup.NodeName) int { return rank(a) - rank(b) })
	return names
}

// firstCurrent returns the first server that follows a leader and whose disk works, or "".
func (r *Router) firstCurrent(ctx context.Context, names []sup.NodeName) sup.NodeName {
	for _, name := range names {
		who, err := r.peers.Who(ctx, r.peers.Server(name))
		if err == nil && who.Leader != "" && who.Writing < r.peers.Stall() && !who.Behind {
			return name
		}
		if ctx.Err() != nil {
			break
		}
	}
	return ""
}
