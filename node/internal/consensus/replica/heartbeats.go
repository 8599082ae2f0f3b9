package replica

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/poll"
)

// Only Raft's main goroutine may change the term or the state. The library's heartbeat handler changes
// both from the goroutine of a connection (hashicorp/raft issue 695), so it is never called. Heartbeats
// cannot wait for the main goroutine either, or a leader would step down when its followers' disks
// stall. They are therefore answered at once and passed on afterwards. The answer only tells the leader
// that the server is reachable; neither commits nor leases depend on it.

// heartbeatSlot holds the heartbeat that the main goroutine has yet to process.
type heartbeatSlot struct {
	pending atomic.Pointer[raft.AppendEntriesRequest]
	filled  chan struct{} // capacity 1
}

// put replaces the pending heartbeat, unless that has a higher term.
func (s *heartbeatSlot) put(req *raft.AppendEntriesRequest) {
	for old := s.pending.Load(); old == nil || old.Term <= req.Term; old = s.pending.Load() {
		if s.pending.CompareAndSwap(old, req) {
			break
		}
	}
	poll.Notify(s.filled)
}

// term returns the term of the pending heartbeat, or 0.
func (s *heartbeatSlot) term() uint64 {
	if req := s.pending.Load(); req != nil {
		return req.Term
	}
	return 0
}

// leaderless returns a heartbeat that names no leader. It makes Raft a follower in term, unless Raft's
// own term is higher.
func leaderless(term uint64) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}
}

// SetHeartbeatHandler implements raft.Transport.
func (t *followerTransport) SetHeartbeatHandler(racy func(raft.RPC)) {
	t.transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		switch {
		case t.r.answerTermQuery(rpc):
		case t.r.mutant == concurrentHeartbeats:
			racy(rpc)
		default:
			req := rpc.Command.(*raft.AppendEntriesRequest)
			t.r.heartbeat.put(req)
			saved, err := t.r.Store.Term()
			rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: t.r.header(), Term: max(saved, req.Term), Success: req.Term >= saved}, err)
		}
	})
}

// passHeartbeats runs until Close. Heartbeats do not queue behind other requests, because an install can
// wait for a local snapshot for longer than the election timeout.
func (t *followerTransport) passHeartbeats() {
	for slot := &t.r.heartbeat; ; {
		select {
		case <-t.closed:
			return
		case <-slot.filled:
		}
		if req := slot.pending.Load(); req != nil {
			t.call(raft.RPC{Command: req})
			slot.pending.CompareAndSwap(req, nil)
		}
	}
}

// forgetFormerLeader precedes a request for a vote or pre-vote. A candidate that TimeoutNow started
// records the leader of its term without following it, and no timeout clears that record. If the leader
// fails, the candidate would refuse every other candidate forever.
func (t *followerTransport) forgetFormerLeader() {
	r := t.r.Raft
	term := r.CurrentTerm()
	if _, leader := r.LeaderWithID(); leader != "" && r.State() == raft.Candidate && t.r.mutant != candidateKeepsLeader {
		t.call(raft.RPC{Command: leaderless(term)})
	}
}

// Superseded reports whether another server has a higher term that Raft has not adopted yet, as when it
// waits for the disk.
func (r *Replica) Superseded() bool { return r.heartbeat.term() > r.Raft.CurrentTerm() }

// Leads reports whether this server is Raft's leader and knows of no higher term.
func (r *Replica) Leads() bool { return !r.Superseded() && r.Raft.State() == raft.Leader }
