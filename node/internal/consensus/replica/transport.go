package replica

import (
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Bounds of the pause between attempts to replicate. The upper one also delays Raft's shutdown.
const minRetryPause, maxRetryPause = 10 * time.Millisecond, 100 * time.Millisecond

// transport includes the optional interfaces that Raft looks for.
type transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// retryingTransport retries failed replication itself. Raft would back off for up to ten seconds,
// even after heartbeats succeed again. A server that returns could not help to commit for that
// long, so losing another one would expire every lease.
//
// Raft's LeadershipTransfer must not be used with it, because that waits for replication without a
// timeout.
type retryingTransport struct {
	transport
	log    hclog.Logger
	raft   atomic.Pointer[raft.Raft] // nil until Raft has started
	heard  *heartbeatSlot
	frozen atomic.Pointer[freeze] // see FreezeLog
	mutant mutant
}

// AppendEntries implements raft.Transport. It sends nothing once a higher term is known. Raft's
// replication outlives the leadership, and could mix the entries that the next leader has written into
// a request. And while Raft waits for the disk, its heartbeats would keep the others from voting.
func (t *retryingTransport) AppendEntries(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if f, n := t.frozen.Load(), len(req.Entries); f != nil && n > 0 && req.Entries[n-1].Index > f.last {
		// The candidate needs the commit index and the entries up to f.last now. The whole request repeats them
		// later, and Raft must see only that response.
		firstHeld := slices.IndexFunc(req.Entries, func(e *raft.Log) bool { return e.Index > f.last })
		part := *req
		part.Entries = req.Entries[:firstHeld]
		_ = t.AppendEntries(id, addr, &part, new(raft.AppendEntriesResponse))
		<-f.ended
		if !t.replicatesTo(id, req.Term) { // Raft steps down before it adopts the candidate's term
			return raft.ErrLeadershipLost
		}
	}
	if r := t.raft.Load(); r != nil && t.mutant != deposedLeaderSends {
		if term := max(t.heard.term(), r.CurrentTerm()); term > req.Term {
			*resp = raft.AppendEntriesResponse{Term: term}
			return nil
		}
	}
	if isHeartbeat(req) { // Raft must see heartbeats fail
		return t.transport.AppendEntries(id, addr, req, resp)
	}
	return t.appendWithRetry(id, addr, req, resp)
}

// InstallSnapshot implements raft.Transport. data cannot be read twice, so a failure is instead
// reported only once the server is reachable. Raft still backs off if the server rejects snapshots.
func (t *retryingTransport) InstallSnapshot(
	id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	err := t.transport.InstallSnapshot(id, addr, req, resp, data)
	if err != nil && t.replicatesTo(id, req.Term) {
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}
		_ = t.appendWithRetry(id, addr, heartbeat, new(raft.AppendEntriesResponse))
	}
	return err
}

// appendWithRetry sends req until it gets a response or replication to the server ends.
func (t *retryingTransport) appendWithRetry(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	for pause := minRetryPause; ; pause = min(2*pause, maxRetryPause) {
		err := t.transport.AppendEntries(id, addr, req, resp)
		if err == nil || !t.replicatesTo(id, req.Term) {
			return err
		}
		t.log.Error("cannot replicate the log; retrying", "peer", id, "error", err)
		time.Sleep(pause)
	}
}

// replicatesTo reports whether this server still leads in term and id is still a member.
func (t *retryingTransport) replicatesTo(id raft.ServerID, term uint64) bool {
	r := t.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id })
}
