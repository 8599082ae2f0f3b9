package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/clustersize"
)

// maxExtensions is how often one heartbeat may be reported as answered while it is still under way.
const maxExtensions = 2

// lateHeartbeatTransport keeps the leader of a large cluster from stepping down only because it is slow to read the
// answers to its heartbeats (F4). Raft's leader lease cannot be longer than its election timeout, so the
// transport extends it by reporting a late heartbeat as answered.
//
// A heartbeat commits nothing, and leases and reads are confirmed by rounds that bypass this transport (L8, R1).
// Raft's VerifyLeader must not be used with it.
type lateHeartbeatTransport struct {
	transport
	extension time.Duration // with Raft's pauses between heartbeats, all extensions add about one election timeout
	large     atomic.Bool

	mu   sync.Mutex
	last map[raft.ServerID]*sentHeartbeat
}

// A sentHeartbeat is the last heartbeat to a follower. The transport's mutex guards extensions and reported.
type sentHeartbeat struct {
	req        raft.AppendEntriesRequest
	extensions int  // how many are left
	reported   bool // Raft has seen the real result

	done chan struct{} // closed once the fields below are set
	resp raft.AppendEntriesResponse
	err  error
}

func newLateHeartbeatTransport(inner transport, electionTimeout time.Duration) *lateHeartbeatTransport {
	return &lateHeartbeatTransport{transport: inner, extension: electionTimeout / 3, last: map[raft.ServerID]*sentHeartbeat{}}
}

// noteSize must be called when the state has changed. A heartbeat cannot wait for the state's lock.
func (t *lateHeartbeatTransport) noteSize(s *fsm.State) {
	t.large.Store(clustersize.IsLarge(s))
}

// AppendEntries implements raft.Transport.
func (t *lateHeartbeatTransport) AppendEntries(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if !isHeartbeat(req) || !t.large.Load() {
		return t.transport.AppendEntries(id, addr, req, resp)
	}
	h, late := t.heartbeat(id, addr, req)
	select {
	case <-late:
		*resp = raft.AppendEntriesResponse{Term: req.Term, Success: true}
		return nil
	case <-h.done:
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	h.reported, *resp = true, h.resp
	return h.err
}

// heartbeat sends req, unless the last heartbeat is under way or Raft has yet to see its failure. late is nil if Raft
// must wait for the result. Only a follower that has answered the previous heartbeat gets extensions.
func (t *lateHeartbeatTransport) heartbeat(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest,
) (h *sentHeartbeat, late <-chan time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h = t.last[id]
	sameTerm := h != nil && h.req.Term == req.Term
	answered := sameTerm && poll.IsClosed(h.done) && h.err == nil && h.resp.Success
	if !sameTerm || answered || h.reported {
		next := &sentHeartbeat{req: *req, done: make(chan struct{})}
		if answered {
			next.extensions = maxExtensions
		}
		go func() { // returns within the transport's timeout
			defer close(next.done)
			next.err = t.transport.AppendEntries(id, addr, &next.req, &next.resp)
		}()
		h, t.last[id] = next, next
	}
	if h.extensions > 0 {
		h.extensions--
		late = time.After(t.extension)
	}
	return h, late
}
