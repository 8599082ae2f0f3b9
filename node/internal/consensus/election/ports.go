package election

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// A server behind a firewall can keep or win the leadership, because Raft needs only the connections
// that the leader has already opened. Leases need new connections in the other direction. The leader
// therefore has the voters dial each other, and transfers its leadership if it is at fault (L10).

const (
	// portInterval is the time between two tests of the ports while renewals arrive in time.
	portInterval = 3 * time.Second
	// maxTransferBackoff bounds the pause of transferBackoff, in units of the lease TTL.
	maxTransferBackoff = 32
)

// Faults returns the faults that the latest test has found, if the one before it failed too. It is empty
// on a follower.
func (m *Manager) Faults() []Fault {
	if faults := m.faults.Load(); faults != nil {
		return *faults
	}
	return nil
}

// looksFaulty reports whether a server is known to accept or to open no new connections.
func (m *Manager) looksFaulty(name sup.NodeName) bool {
	return slices.ContainsFunc(m.Faults(), func(f Fault) bool { return f.Server == name && f.Kind != LinkBlocked })
}

// portWatch is the state of watchPorts during one leadership.
type portWatch struct {
	*Manager
	lead *Leadership

	failing  bool      // the previous test had failures
	starved  time.Time // since when most voters have had no lease, or zero
	warnedAt time.Time
}

// watchPorts tests the ports of the voters until ctx is done.
func (m *Manager) watchPorts(ctx context.Context, lead *Leadership) {
	defer m.faults.Store(nil)
	w := portWatch{Manager: m, lead: lead}
	var tested time.Time
	for poll.Next(ctx, m.peers.Stall()/stallSamples) {
		voters, pause := m.OtherVoters(), portInterval
		late := w.renewalsAreLate(voters)
		if late {
			pause = m.replica.Timeout
		}
		if len(voters) == 0 || time.Since(tested) < pause {
			continue
		}
		tested = time.Now()
		if late && w.leaseOf(m.peers.Name) == noLease {
			w.transferIfBroken(ctx, voters)
		}
		w.test(ctx, voters, late)
	}
}

// test runs one test of the ports, and acts on its results.
func (w *portWatch) test(ctx context.Context, voters []peers.Server, late bool) {
	// A busy leader is slow to complete handshakes, so they are tested only once the leases have ended.
	ttl := time.Duration(w.peers.Lease().TTL)
	var handshake time.Duration
	if !w.starved.IsZero() && time.Since(w.starved) >= ttl {
		handshake = w.peers.Port.HandshakeTimeout()
	}
	lasting := w.failing
	allPairs := late || lasting
	results := w.dialVoters(ctx, voters, allPairs, handshake)

	w.failing = results.hasFailures()
	if lasting {
		w.faults.Store(new(results.faults()))
	}
	if results.mostHave(lateLease) {
		w.starved = time.Time{}
	} else if w.starved.IsZero() {
		w.starved = time.Now()
	}
	if !allPairs || !results.needsTransfer(lasting) {
		return
	}
	// Agents that had held streams do not show that this leader accepts new connections.
	_, stagger := w.expectedStreams()
	useful := results.mostHave(timelyLease) || stagger == 0 && w.grantsOthers()
	var candidates []peers.Server
	for _, s := range results.successors(useful) {
		candidates = append(candidates, w.peers.Server(s.name))
	}
	if len(candidates) == 0 {
		return
	}
	if handshake > 0 && (w.starved.IsZero() || !w.backoff.allow(time.Now(), ttl)) {
		return
	}
	_ = w.transfer(ctx, candidates, "most servers cannot connect to this leader; transferring leadership. Check its firewall")
}

// transferIfBroken replaces a leader that cannot connect to itself.
func (w *portWatch) transferIfBroken(ctx context.Context, voters []peers.Server) {
	fault := w.checkSelf(ctx)
	if fault == nil || !w.backoff.allow(time.Now(), time.Duration(w.peers.Lease().TTL)) {
		return
	}
	err := w.transfer(ctx, voters, "this leader can open no new connections; transferring leadership", "error", fault)
	if err == nil || !w.replica.Leads() || w.grantsOthers() {
		return
	}
	// Only Raft's connections may be left, and no lease depends on this leader.
	ctx, cancel := context.WithTimeout(ctx, w.peers.Stall())
	defer cancel()
	_ = w.replica.TimeoutNow(ctx, w.replica.IDOf(voters[rand.IntN(len(voters))].Name)) // repeated after the backoff
}

// transfer hands over, and logs that at most once in maxIdle.
func (w *portWatch) transfer(ctx context.Context, candidates []peers.Server, message string, args ...any) error {
	warn := time.Since(w.warnedAt) > maxIdle
	if warn {
		w.warnedAt = time.Now()
		w.log.Warn(message, args...)
	}
	err := w.handOver(ctx, offer{candidates: candidates})
	if err != nil && warn && w.replica.Leads() {
		w.log.Warn("leadership transfer failed; remaining leader", "error", err)
	}
	return err
}

// dialVoters has the leader and each other voter dial each other. With allPairs, the followers dial
// each other too.
func (w *portWatch) dialVoters(ctx context.Context, voters []peers.Server, allPairs bool, handshake time.Duration) portResults {
	var results portResults
	for _, name := range append([]sup.NodeName{w.peers.Name}, peers.Names(voters)...) {
		results = append(results, testedServer{name: name, dials: map[sup.NodeName]DialReply{}})
	}
	var dials sync.WaitGroup
	var mu sync.Mutex // guards the replies in results
	for i := range results {
		for j := range results {
			betweenFollowers := i > 0 && j > 0
			if i == j || betweenFollowers && !allPairs {
				continue
			}
			from, to := &results[i], results[j].name
			dials.Go(func() {
				if reply, err := w.askToDial(ctx, from.name, DialRequest{Server: to, Handshake: handshake}); err == nil {
					mu.Lock()
					defer mu.Unlock()
					from.dials[to], from.left = reply, reply.Left
				}
			})
		}
	}
	dials.Wait()
	for i := range results {
		results[i].lease = w.leaseOf(results[i].name)
	}
	return results
}

func (w *portWatch) leaseOf(name sup.NodeName) leaseState {
	switch left, granted := w.lead.Driver.LeaseLeft(name); {
	case !granted || left <= 0:
		return noLease
	case left < w.peers.Lease().LateBelow():
		return lateLease
	}
	return timelyLease
}

// renewalsAreLate reports whether the voters that renew in time are no majority with this leader.
func (w *portWatch) renewalsAreLate(others []peers.Server) bool {
	timely := 1
	for _, voter := range others {
		if w.leaseOf(voter.Name) == timelyLease {
			timely++
		}
	}
	return 2*timely <= 1+len(others)
}

// grantsOthers reports whether any other node renews in time.
func (w *portWatch) grantsOthers() bool {
	var names []sup.NodeName
	w.replica.FSM.View(func(s *fsm.State) {
		for n := range s.Nodes() {
			names = append(names, n.Name)
		}
	})
	return slices.ContainsFunc(names, func(n sup.NodeName) bool { return n != w.peers.Name && w.leaseOf(n) == timelyLease })
}

// transferBackoff spaces the transfers whose cause the next leader may share, such as overload or expired
// certificates. It outlasts a leadership.
type transferBackoff struct {
	last  time.Time
	pause time.Duration
}

// allow reports whether a transfer may begin, and then doubles the pause before the next.
func (b *transferBackoff) allow(now time.Time, ttl time.Duration) bool {
	longest, waited := maxTransferBackoff*ttl, now.Sub(b.last)
	if waited < b.pause {
		return false
	}
	if waited > 2*longest {
		b.pause = 0
	}
	b.last, b.pause = now, min(max(2*b.pause, ttl), longest)
	return true
}
