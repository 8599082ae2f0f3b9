package replica

import (
	"errors"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/datadir/store"
)

// This file works around three faults of hashicorp/raft v1.8.0 that keep a follower from catching up:
//
//   - It rejects entries that follow an index which a snapshot has replaced, unless that is the
//     last index. One repeated request then makes the leader send the snapshot again.
//   - It installs a snapshot although it has the entries, and still reports the last entry that it
//     deleted then (issue 697).
//   - A local snapshot that finishes after an install makes it forget the newer one (issue 248).

// followerTransport adjusts incoming requests before Raft sees them.
type followerTransport struct {
	transport
	r        *Replica
	requests chan raft.RPC
	received chan func() // installs a snapshot that has arrived in full
	closed   chan struct{}
	close    func()
	done     sync.WaitGroup
	rival    atomic.Pointer[rival] // the latest, or nil
}

func newFollowerTransport(inner transport, r *Replica) *followerTransport {
	t := &followerTransport{transport: inner, r: r, requests: make(chan raft.RPC), received: make(chan func()), closed: make(chan struct{})}
	t.close = sync.OnceFunc(func() { close(t.closed) })
	return t
}

// Consumer implements raft.Transport.
func (t *followerTransport) Consumer() <-chan raft.RPC { return t.requests }

// Close implements raft.WithClose.
func (t *followerTransport) Close() error {
	t.close()
	err := t.transport.Close()
	t.done.Wait()
	return err
}

// start passes requests to Raft, in order, until Close.
func (t *followerTransport) start() {
	t.done.Go(t.passHeartbeats)
	t.done.Go(func() {
		for {
			select {
			case <-t.closed:
				return
			case rpc := <-t.transport.Consumer():
				t.handle(rpc)
			case install := <-t.received:
				install()
			}
		}
	})
}

func (t *followerTransport) handle(rpc raft.RPC) {
	if t.r.answerTermQuery(rpc) { // it arrived before the heartbeat handler was set
		return
	}
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if t.r.refuses(req) {
			rpc.Respond(&raft.AppendEntriesResponse{}, errReplacingLeader)
			return
		}
		// Raft does not count a request that it rejects as contact, so it would time out as soon as it
		// learns of the leader and its timeout falls; see electionTimer.
		if _, leader := t.r.Raft.LeaderWithID(); leader == "" {
			t.call(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}})
		}
		if t.r.mutant != unguardedCatchUp {
			rpc.Command = skipCompacted(*req, t.r.Store.Snapshot())
		}
	case *raft.InstallSnapshotRequest:
		if t.r.mutant == blockingTransfers {
			rpc.Respond(t.install(req, rpc.Reader))
		} else {
			t.done.Go(func() { rpc.Respond(t.receive(req, rpc.Reader)) })
		}
		return
	case *raft.RequestVoteRequest:
		if t.lacksLost(req.LastLogTerm, req.LastLogIndex) {
			rpc.Respond(&raft.RequestVoteResponse{Term: t.r.Raft.CurrentTerm()}, nil)
			return
		}
		t.forgetFormerLeader()
	case *raft.RequestPreVoteRequest:
		if t.lacksLost(req.LastLogTerm, req.LastLogIndex) {
			rpc.Respond(&raft.RequestPreVoteResponse{Term: t.r.Raft.CurrentTerm()}, nil)
			return
		}
		t.forgetFormerLeader()
		t.noteRival(req)
	}
	select {
	case t.requests <- rpc:
	case <-t.closed:
	}
}

// skipCompacted removes the part of a request that the snapshot covers. That part is committed, so it
// matches the log of every leader whose term Raft accepts.
func skipCompacted(req raft.AppendEntriesRequest, snapshot store.Position) *raft.AppendEntriesRequest {
	// Raft would also commit entries beyond those that the request has shown to match.
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	if req.PrevLogEntry < snapshot.Index || req.PrevLogEntry == snapshot.Index && req.PrevLogTerm == snapshot.Term {
		req.Entries = req.Entries[min(snapshot.Index-req.PrevLogEntry, uint64(len(req.Entries))):]
		req.PrevLogEntry, req.PrevLogTerm = 0, 0 // disables the comparison
	}
	return &req
}

// install installs a snapshot unless the server already has its last entry. Installing clears the
// log, which must not lose entries that the server has acknowledged.
func (t *followerTransport) install(req *raft.InstallSnapshotRequest, content io.Reader) (any, error) {
	if t.r.mutant == unguardedCatchUp {
		reply := t.call(raft.RPC{Command: req, Reader: content})
		return reply.Response, reply.Error
	}
	reply := t.call(raft.RPC{Command: &raft.AppendEntriesRequest{
		RPCHeader: req.RPCHeader, Term: req.Term,
		PrevLogEntry: req.LastLogIndex, PrevLogTerm: req.LastLogTerm, LeaderCommitIndex: req.LastLogIndex,
	}})
	if reply.Error != nil {
		return &raft.InstallSnapshotResponse{}, reply.Error
	}
	probe := reply.Response.(*raft.AppendEntriesResponse)
	if stale := probe.Term > req.Term; stale || probe.Success || req.LastLogIndex <= t.r.Raft.AppliedIndex() {
		return &raft.InstallSnapshotResponse{RPCHeader: probe.RPCHeader, Term: probe.Term, Success: !stale}, nil
	}
	if !t.r.snapshots.preempt(t.closed) {
		return &raft.InstallSnapshotResponse{}, raft.ErrRaftShutdown
	}
	defer t.r.snapshots.release()
	reply = t.call(raft.RPC{Command: req, Reader: content})
	return reply.Response, reply.Error
}

// call passes a request to Raft and waits for the response.
func (t *followerTransport) call(rpc raft.RPC) raft.RPCResponse {
	reply := make(chan raft.RPCResponse, 1)
	rpc.RespChan = reply
	select {
	case t.requests <- rpc:
		return <-reply // Raft answers every request that it takes
	case <-t.closed:
		return raft.RPCResponse{Error: raft.ErrRaftShutdown}
	}
}

// lacksLost reports whether a candidate's log ends before entries that this server has discarded.
func (t *followerTransport) lacksLost(term, index uint64) bool {
	return store.Position{Term: term, Index: index}.Before(t.r.Store.Lost())
}

var errLostEntries = errors.New("this server cannot lead until it has received its discarded entries again")

// RequestPreVote implements raft.WithPreVote.
func (t *followerTransport) RequestPreVote(
	id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if t.lacksLost(req.LastLogTerm, req.LastLogIndex) {
		return errLostEntries
	}
	sent := time.Now()
	err := t.transport.RequestPreVote(id, addr, req, resp)
	if err == nil && resp.Granted {
		t.yieldToRival(req.Term, sent)
	}
	return err
}

// RequestVote implements raft.Transport.
func (t *followerTransport) RequestVote(
	id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if t.lacksLost(req.LastLogTerm, req.LastLogIndex) {
		return errLostEntries
	}
	return t.transport.RequestVote(id, addr, req, resp)
}

// followerLog is the log as Raft sees it. Raft remembers its last index even after it has deleted the
// end of the log, and overwrites an index up to that one only if it finds a conflicting entry there.
type followerLog struct {
	raft.LogStore
	store  *store.Store
	mutant mutant
}

// IsMonotonic makes Raft clear the log after installing a snapshot.
func (followerLog) IsMonotonic() bool { return true }

// GetLog returns a placeholder for an index beyond the end of the log. The placeholder conflicts with
// every entry, and no store accepts it.
func (l followerLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) || l.mutant == unguardedCatchUp {
		return err
	}
	if last, failed := l.LastIndex(); failed != nil || index <= max(last, l.store.Snapshot().Index) {
		return err
	}
	*entry = raft.Log{Index: index, Type: math.MaxUint8}
	return nil
}
