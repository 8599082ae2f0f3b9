package routing

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// An agent of a large cluster keeps a sync stream to every server. A follower holds its stream and opens it
// when it becomes the leader, so that a failover needs no handshake (A9).

// The time until a missing stream is dialed again, in background pauses.
const (
	// refusalPauses follows the answer of a server that holds no streams, or that rejects this node.
	refusalPauses = 20
	// maxTimeoutPauses bounds the backoff from a server that does not answer. The kernel of a frozen server
	// queues every attempt, and the server has to work through them when it continues.
	maxTimeoutPauses = 8
	// silentLeaderPauses follows a stream that this node has abandoned. A leader closes its streams when it steps
	// down or exits, so this one is probably frozen.
	silentLeaderPauses = 4
)

// candidate is a new stream to a server that claims to lead.
type candidate struct {
	*rpc.SyncConn
	term uint64 // 0 unless the stream was held
}

// heldStreams is shared by Run and the goroutines that hold a stream each.
type heldStreams struct {
	opened  chan candidate // streams whose server now leads
	changed chan struct{}  // signals a change of servers
	waiting atomic.Int32   // the streams that are held now

	mu      sync.Mutex
	servers []sup.NodeName        // those that should hold a stream; empty in a small cluster
	holds   map[sup.NodeName]bool // by the latest answer of each server that has given one
}

func newHeldStreams() *heldStreams {
	return &heldStreams{opened: make(chan candidate), changed: make(chan struct{}, 1), holds: map[sup.NodeName]bool{}}
}

func (h *heldStreams) setServers(servers []sup.NodeName) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.servers, servers) {
		h.servers = servers
		poll.Notify(h.changed)
	}
}

func (h *heldStreams) wanted() []sup.NodeName {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.servers
}

func (h *heldStreams) recordAnswer(server sup.NodeName, holds bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.holds[server] = holds
}

// reliable reports whether some server has held a stream, and none has refused to.
func (h *heldStreams) reliable() (some bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, server := range h.servers {
		holds, answered := h.holds[server]
		if answered && !holds {
			return false
		}
		some = some || holds
	}
	return some
}

// updateHolders is called after each grant, whose stagger says whether the cluster is large.
func (r *Router) updateHolders() {
	var servers []sup.NodeName
	if r.peers.Stagger.Load() > 0 {
		servers = r.peers.Book.Names()
	}
	r.held.setServers(servers)
}

// holdStreams runs holdStream for the current servers until ctx is done.
func (r *Router) holdStreams(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	running := map[sup.NodeName]context.CancelFunc{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.held.changed:
		}
		servers := r.held.wanted()
		for name, stop := range running {
			if !slices.Contains(servers, name) {
				stop()
				delete(running, name)
			}
		}
		for _, name := range servers {
			if running[name] == nil {
				ctx, stop := context.WithCancel(ctx)
				running[name] = stop
				tasks.Go(func() { r.holdStream(ctx, name) })
			}
		}
	}
}

// holdStream keeps one stream to a server, and passes it to Run when that server leads. It never has two
// handshakes under way, so a slow server gets no more work than a fast one.
func (r *Router) holdStream(ctx context.Context, server sup.NodeName) {
	pauses, failures := 1, 0
	for r.awaitRedial(ctx, server, pauses) {
		addrs := r.peers.Book.Addrs(server)
		if len(addrs) == 0 {
			continue
		}
		addr := addrs[failures%len(addrs)]
		failures++
		conn, term, err := r.peers.Port.AwaitSync(ctx, addr, server, func() {
			failures = 0
			r.held.waiting.Add(1)
			r.held.recordAnswer(server, true)
			r.peers.Book.MarkReachable(server, addr)
		})
		if failures == 0 {
			r.held.waiting.Add(-1)
		}
		switch {
		case err == nil:
			pauses = 1
			r.offer(ctx, candidate{conn, term})
		case errors.As(err, new(*rpc.NotLeader)):
			pauses = refusalPauses
			r.held.recordAnswer(server, false)
		case rpc.TurnedAway(err):
			pauses = min(2*pauses, refusalPauses)
		case errors.Is(err, context.DeadlineExceeded):
			pauses = min(2*pauses, maxTimeoutPauses)
		default: // a refused connection costs the server nothing, and it may be restarting
			pauses = 1
		}
	}
}

// awaitRedial waits for the given number of background pauses, or only within the stagger while the node
// needs a new leader. It returns false if ctx is done.
func (r *Router) awaitRedial(ctx context.Context, server sup.NodeName, pauses int) bool {
	due := time.Now().Add(time.Duration(pauses) * r.peers.BackgroundPause())
	deferred := false
	for poll.Sleep(ctx, searchTick+rand.N(1+time.Duration(r.peers.Stagger.Load()))) {
		s := r.stream.Load()
		open := s != nil && s.ctx.Err() == nil
		if open && s.Peer() == server && s.Via() == "" {
			select {
			case <-s.ctx.Done():
			case <-ctx.Done():
			}
			pause := r.peers.BackgroundPause()
			if !s.broken.Load() {
				pause *= silentLeaderPauses
			}
			due, deferred = time.Now().Add(pause), false
			continue
		}
		if !open && r.held.waiting.Load() > 0 && !deferred {
			// The fast election prefers a server that holds streams, and handshakes would only delay its grants.
			deferred = poll.Sleep(ctx, r.stagger(0.5))
			continue
		}
		needsLeader := !open || s.untilOverdue() <= 0
		switch {
		case needsLeader && r.untilSearch() > 0:
			return true
		case time.Now().Before(due):
		case int64(r.LeaseLeft()) < r.peers.Lease().LateBelow(): // renewals and the search come first (F3)
			due = time.Now().Add(r.peers.BackgroundPause())
		default:
			return true
		}
	}
	return false
}

func (r *Router) offer(ctx context.Context, c candidate) {
	select {
	case r.held.opened <- c:
	case <-ctx.Done():
		c.Close()
	}
}

// untilSearch returns how much longer the node relies on its held streams. That allows for a renewal, the
// detection of the failure and an election. The rest of the lease is for the search and a relay (A8).
func (r *Router) untilSearch() time.Duration {
	if !r.held.reliable() {
		return 0
	}
	terms := r.peers.Lease()
	used := min(2*terms.H+terms.TTL/3, terms.TTL*2/3)
	return r.LeaseLeft() - r.peers.Port.Timeout(time.Duration(terms.TTL-used))
}

// awaitHeld returns a held stream whose server now leads, or no stream if it is time to search.
func (r *Router) awaitHeld(ctx context.Context) candidate {
	for ctx.Err() == nil && r.untilSearch() > 0 {
		select {
		case c := <-r.held.opened:
			return c
		case <-time.After(min(r.untilSearch(), r.redialInterval()/4)): // a server may have refused meanwhile
		case <-ctx.Done():
		}
	}
	return candidate{}
}
