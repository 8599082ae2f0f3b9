package replica

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// commitRefresh is how often an idle follower is told the commit index again.
	commitRefresh = time.Second
	// minSlack is the part of the election timeout that is left for delays. A shorter timeout gets every
	// heartbeat.
	minSlack = 200 * time.Millisecond
)

// quietTransport lowers the CPU time of an idle leader, which would contact each follower about ten
// times per election timeout. It answers a heartbeat itself shortly after a successful request, and holds
// back requests that only repeat the commit index, until the log grows or commitRefresh has passed.
//
// Raft counts these answers as contact, so an isolated leader may step down a little later. Leases do
// not depend on that. Slowing Raft's own heartbeats would instead make a busy leader step down sooner.
type quietTransport struct {
	transport
	interval time.Duration // during which a successful request makes a heartbeat redundant

	mu      sync.Mutex // guards the fields below
	last    uint64     // index of the last entry stored by this process
	changed chan struct{}
	peers   map[raft.ServerID]contact
}

// contact describes a follower's latest successful requests.
type contact struct {
	term, commit uint64
	sent         time.Time
}

func newQuietTransport(inner transport, electionTimeout time.Duration) *quietTransport {
	return &quietTransport{
		transport: inner, interval: min(electionTimeout/4, electionTimeout-minSlack),
		changed: make(chan struct{}), peers: map[raft.ServerID]contact{},
	}
}

// wake releases the held requests because the log now ends at last. Zero holds no further request.
func (t *quietTransport) wake(last uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = last
	close(t.changed)
	t.changed = make(chan struct{})
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0
}

// AppendEntries implements raft.Transport.
func (t *quietTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.skips(id, req) {
		*resp = raft.AppendEntriesResponse{Term: req.Term, Success: true}
		return nil
	}
	sent := time.Now()
	err := t.transport.AppendEntries(id, addr, req, resp)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil || !resp.Success {
		delete(t.peers, id)
		return err
	}
	c := contact{req.Term, req.LeaderCommitIndex, sent}
	if before := t.peers[id]; isHeartbeat(req) && before.term == req.Term {
		c.commit = before.commit
	}
	t.peers[id] = c
	return nil
}

// skips reports whether a request need not be sent, after holding it if it only repeats that the whole
// log is committed. New entries then do not wait for its round trip.
func (t *quietTransport) skips(id raft.ServerID, req *raft.AppendEntriesRequest) bool {
	t.mu.Lock()
	c, last, changed := t.peers[id], t.last, t.changed
	t.mu.Unlock()
	switch {
	case c.term != req.Term || len(req.Entries) > 0:
		return false
	case isHeartbeat(req):
		return time.Since(c.sent) < t.interval
	case req.PrevLogEntry != last || c.commit != last:
		return false
	}
	select {
	case <-changed:
		return true
	case <-time.After(commitRefresh):
		return false
	}
}

// wakingLog tells a quietTransport about new entries.
type wakingLog struct {
	raft.LogStore
	quiet *quietTransport
}

func (l wakingLog) StoreLogs(logs []*raft.Log) error {
	err := l.LogStore.StoreLogs(logs)
	if err == nil && len(logs) > 0 {
		l.quiet.wake(logs[len(logs)-1].Index)
	}
	return err
}
