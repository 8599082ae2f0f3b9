package replica

import (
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
	log  hclog.Logger
	raft atomic.Pointer[raft.Raft] // nil until Raft has started
}

// AppendEntries implements raft.Transport.
func (t *retryingTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	heartbeat := req.PrevLogEntry == 0 && len(req.Entries) == 0
	for pause := minRetryPause; ; pause = min(2*pause, maxRetryPause) {
		err := t.transport.AppendEntries(id, addr, req, resp)
		if err == nil || heartbeat || !t.replicatesTo(id, req.Term) {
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
