package replica

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// minSlack is the part of the election timeout that is left for delays. A shorter timeout gets every
	// heartbeat.
	minSlack = 200 * time.Millisecond
	// commitRefresh is how often an idle follower is told the commit index again.
	commitRefresh = time.Second
)

// quietTransport answers redundant requests itself. An idle Raft leader sends each follower ten times
// as many messages as the election timeout requires, which would dominate the cluster's CPU time. The
// leader may thus step down a quarter of the timeout later, but leases do not depend on that.
type quietTransport struct {
	transport
	interval time.Duration // during which a successful request makes a heartbeat redundant

	mu   sync.Mutex // guards last
	last map[raft.ServerID]contact
}

// contact describes a follower's latest successful requests.
type contact struct {
	term         uint64
	sent         time.Time // of any request
	prev, commit uint64    // of the latest request that was not a heartbeat
	told         time.Time // when that was sent
}

func newQuietTransport(inner transport, electionTimeout time.Duration) *quietTransport {
	return &quietTransport{transport: inner, interval: min(electionTimeout/4, electionTimeout-minSlack), last: map[raft.ServerID]contact{}}
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0
}

// AppendEntries implements raft.Transport.
func (t *quietTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	now := time.Now()
	if t.isRedundant(id, req, now) {
		*resp = raft.AppendEntriesResponse{Term: req.Term, Success: true}
		return nil
	}
	err := t.transport.AppendEntries(id, addr, req, resp)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil || !resp.Success {
		delete(t.last, id)
		return err
	}
	c := t.last[id]
	if c.term != req.Term {
		c = contact{term: req.Term}
	}
	c.sent = now
	if !isHeartbeat(req) {
		c.prev, c.commit, c.told = req.PrevLogEntry+uint64(len(req.Entries)), req.LeaderCommitIndex, now
	}
	t.last[id] = c
	return nil
}

func (t *quietTransport) isRedundant(id raft.ServerID, req *raft.AppendEntriesRequest, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.last[id]
	if len(req.Entries) > 0 || c.term != req.Term || now.Sub(c.sent) >= t.interval {
		return false
	}
	return isHeartbeat(req) || c.prev == req.PrevLogEntry && c.commit == req.LeaderCommitIndex && now.Sub(c.told) < commitRefresh
}
