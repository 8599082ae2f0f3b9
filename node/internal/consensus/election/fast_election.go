package election

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Raft detects a dead leader by timeout, but the leader's kernel reports an exited process at once by
// refusing connections (P2). A server whose connection is refused asks the others to probe too. If a
// majority agrees and nobody objects, the server with the longest log starts an election. Raft allows
// elections at any time, so a false refusal costs only an election.

// MethodGone asks a server to probe the leader's process: GoneRequest → GoneReply.
const MethodGone = "gone"

// fastElectionGap is the minimum time between fast elections, in election timeouts.
const fastElectionGap = 10

// GoneRequest names the suspected leader.
type GoneRequest struct {
	Leader sup.NodeName `cbor:"1,keyasint"`
	Term   uint64       `cbor:"2,keyasint"`
	// Padding is returned in the reply, to test whether the link carries large packets.
	Padding []byte `cbor:"3,keyasint,omitempty" since:"6,optional"`
}

// GoneReply is the result of a probe.
type GoneReply struct {
	// Gone is set if the leader has exited, or if large packets do not reach it.
	Gone bool `cbor:"1,keyasint,omitempty"`
	// LastIndex is the last log index of the replying server.
	LastIndex uint64 `cbor:"2,keyasint"`
	// TimedOut is set if the server has already missed the leader, and the others have refused its
	// pre-vote. It can vote, but Raft lets it campaign again only after another timeout.
	TimedOut bool   `cbor:"3,keyasint,omitempty" since:"5,optional"`
	Padding  []byte `cbor:"4,keyasint,omitempty" since:"6,optional"`
	// LacksStreams is set if the agents of a large cluster would need handshakes with the server (A9).
	LacksStreams bool `cbor:"5,keyasint,omitempty" since:"9"`
}

// HandleGone serves MethodGone.
func (m *Manager) HandleGone(ctx context.Context, req GoneRequest) (GoneReply, error) {
	ctx, cancel := context.WithTimeout(ctx, m.probeTimeout())
	defer cancel()
	m.refuseBlockedLeader(ctx, req)
	r := m.probeLeader(ctx, req)
	r.Padding = req.Padding
	return r, nil
}

// probeTimeout bounds one attempt. After that, Raft's own timeout has fired.
func (m *Manager) probeTimeout() time.Duration {
	return 2 * m.replica.Timeout
}

// Suspect reports that the connection to the leader broke or was refused. It does not block.
func (m *Manager) Suspect(name sup.NodeName) {
	select {
	case m.suspects <- name:
	default:
	}
}

func (m *Manager) watchSuspects(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case leader := <-m.suspects:
			m.tryFastElection(ctx, leader)
		}
	}
}

// tryFastElection starts an election if a majority finds the leader gone and this server is next.
func (m *Manager) tryFastElection(ctx context.Context, leader sup.NodeName) {
	req := GoneRequest{Leader: leader, Term: m.replica.Raft.CurrentTerm()}
	message := "leader process exited; starting election"
	if m.blockedTerm.Load() == req.Term { // the leader still grants leases, so the election must not fail
		req.Padding, message = padding, "large packets do not reach the leader; starting election"
		check, cancel := context.WithTimeout(ctx, m.peers.Stall()+checkRoundTrips*m.peers.Port.RoundTrip())
		defer cancel()
		if err := m.checkSuccessor(check); err != nil {
			m.log.Debug("cannot replace the leader", "leader", leader, "error", err)
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, m.probeTimeout())
	defer cancel()
	if time.Since(m.lastFastElection) < fastElectionGap*m.probeTimeout()/2 {
		return
	}
	own := m.probeLeader(ctx, req)
	if !own.Gone || own.TimedOut {
		return
	}
	others := m.pollVoters(ctx, req)
	if len(others) > 0 && m.refuseBlockedLeader(ctx, req) {
		own.LastIndex = m.replica.Raft.LastIndex()
	}
	if !nextToLead(m.peers.Name, own, others, len(m.replica.Voters())) || !m.follows(req) {
		return
	}
	m.lastFastElection = time.Now() // only a rate limit, so the protocol clock is not needed
	m.endedTerm.Store(req.Term)
	m.log.Info(message, "leader", leader, "term", req.Term)
	if err := m.replica.TimeoutNow(ctx, m.peers.ID()); err != nil {
		m.log.Warn("fast election failed; waiting for the election timeout", "error", err)
	}
}

func (m *Manager) probeLeader(ctx context.Context, req GoneRequest) (r GoneReply) {
	current := func() bool { return m.follows(req) || m.timedOut(req) }
	r.Gone = current() && (m.blockedTerm.Load() == req.Term || m.peers.Port.Probe(ctx, m.peers.Book.Addr(req.Leader))) && current()
	r.LastIndex, r.TimedOut = m.replica.Raft.LastIndex(), m.timedOut(req)
	r.LacksStreams = r.Gone && m.lacksStreams()
	return r
}

// timedOut reports whether this server seeks pre-votes to end the given term. That happens before the
// leader's connections close if its process has gigabytes of memory to release. A server that has started
// the fast election is also a candidate in that term, until it has saved the next.
func (m *Manager) timedOut(req GoneRequest) bool {
	return m.replica.Raft.State() == raft.Candidate && m.replica.Raft.CurrentTerm() == req.Term && m.endedTerm.Load() != req.Term
}

// follows reports whether this server still follows the given leader and term.
func (m *Manager) follows(req GoneRequest) bool {
	_, id := m.replica.Raft.LeaderWithID()
	return m.replica.Raft.State() == raft.Follower && rpc.NodeOf(id) == req.Leader && m.replica.Raft.CurrentTerm() == req.Term
}

// pollVoters returns the probe results of the other voters that answer.
func (m *Manager) pollVoters(ctx context.Context, req GoneRequest) map[sup.NodeName]GoneReply {
	var calls sync.WaitGroup
	var mu sync.Mutex
	all := map[sup.NodeName]GoneReply{}
	for _, to := range m.OtherVoters() {
		if to.Name == req.Leader {
			continue
		}
		calls.Go(func() {
			var r GoneReply
			if m.peers.Port.Call(ctx, to.Addr, to.Name, MethodGone, req, &r) == nil {
				mu.Lock()
				defer mu.Unlock()
				all[to.Name] = r
			}
		})
	}
	calls.Wait()
	return all
}

// nextToLead reports whether me should start the election: a majority answered, all of them find
// the leader gone, and me has the longest log. Among those that can campaign, ties are broken by held
// streams and then by name.
func nextToLead(me sup.NodeName, own GoneReply, others map[sup.NodeName]GoneReply, servers int) bool {
	for name, r := range others {
		winsTie := name < me
		if r.LacksStreams != own.LacksStreams {
			winsTie = own.LacksStreams
		}
		if !r.Gone || r.LastIndex > own.LastIndex || r.LastIndex == own.LastIndex && winsTie && !r.TimedOut {
			return false
		}
	}
	return 1+len(others) > servers/2
}
