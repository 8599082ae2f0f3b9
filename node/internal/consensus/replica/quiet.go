package replica

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// commitRefresh is how often an idle follower is told the commit index again.
	commitRefresh = time.Second
	// A leader is busy if it has written to its log twice within busyPeriod. An idle one writes single Ticks.
	busyPeriod = 2 * time.Second
	// minSlack is the part of the election timeout that is left for delays. A shorter timeout gets every
	// heartbeat.
	minSlack = 200 * time.Millisecond
)

// quietTransport lowers the CPU time of an idle leader, which would contact each follower about ten
// times per election timeout, at random moments. It holds a heartbeat until the first tick after the last
// successful request, so that all followers share one wake-up. It also holds requests that only repeat the
// commit index, until the log grows or the next tick of commitRefresh.
//
// A held heartbeat leaves less of the election timeout for delays, so a busy leader holds none. Nor does
// that of a large cluster, which is never idle.
type quietTransport struct {
	transport
	interval time.Duration // between the ticks of heartbeats, which are not held unless it is positive
	leads    func() bool
	large    func() bool
	stopped  chan struct{}
	stop     func() // ends the holding of requests, which would delay Raft's shutdown

	mu      sync.Mutex // guards the fields below
	last    uint64     // index of the last entry stored by this process
	changed chan struct{}
	peers   map[raft.ServerID]contact
	// The times of the last two writes to the log.
	stored, storedBefore time.Time
}

// contact describes a follower's latest successful requests.
type contact struct {
	term, commit uint64
	sent         time.Time
}

func newQuietTransport(inner transport, electionTimeout time.Duration, leads, large func() bool) *quietTransport {
	stopped := make(chan struct{})
	return &quietTransport{
		transport: inner, interval: min(electionTimeout/3, electionTimeout-minSlack), leads: leads, large: large,
		stopped: stopped, stop: sync.OnceFunc(func() { close(stopped) }),
		changed: make(chan struct{}), peers: map[raft.ServerID]contact{},
	}
}

// wake releases the requests that repeat the commit index, because the log now ends at last.
func (t *quietTransport) wake(last uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = last
	t.stored, t.storedBefore = time.Now(), t.stored
	close(t.changed)
	t.changed = make(chan struct{})
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0
}

// AppendEntries implements raft.Transport.
func (t *quietTransport) AppendEntries(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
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

// skips holds a redundant request, and reports whether it has become obsolete meanwhile.
func (t *quietTransport) skips(id raft.ServerID, req *raft.AppendEntriesRequest) bool {
	t.mu.Lock()
	c, last, changed := t.peers[id], t.last, t.changed
	busy := time.Since(t.storedBefore) < busyPeriod
	t.mu.Unlock()
	switch {
	case c.term != req.Term || len(req.Entries) > 0:
		return false
	case isHeartbeat(req):
		return !busy && !t.large() && t.interval > 0 && t.hold(poll.NextTick(c.sent, t.interval), nil)
	case req.PrevLogEntry != last || c.commit != last:
		return false
	}
	return t.hold(poll.NextTick(time.Now(), commitRefresh), changed) // new entries must not wait for its round trip
}

func (t *quietTransport) hold(until time.Time, changed <-chan struct{}) (obsolete bool) {
	select {
	case <-changed:
		return true
	case <-t.stopped:
		return true
	case <-time.After(time.Until(until)):
		return !t.leads() // a former leader's request would keep the follower from voting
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
