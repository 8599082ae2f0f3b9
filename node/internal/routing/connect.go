package routing

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/lease"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/internal/timeleft"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Connect implements agent.Connector. It returns the next stream that Run opens.
func (r *Router) Connect(ctx context.Context) (agent.Conn, error) {
	select {
	case s := <-r.streams:
		return s, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Run supplies the agent with streams to the leader until ctx is done.
func (r *Router) Run(ctx context.Context) {
	var conn *rpc.SyncConn
	var via sup.NodeName
	var delay time.Duration
	for {
		if conn == nil {
			poll.Sleep(ctx, delay)
			var successor sup.NodeName
			if timeout := r.stagger(2); timeout > 0 { // one dial instead of one for each server
				successor = r.successor(ctx, r.LeaderName(), timeout)
			}
			if conn = r.search(ctx, successor, func() { r.setStream(nil) }); conn == nil {
				return
			}
		}
		if conn.Via() != "" {
			r.log.Warn("cannot reach the leader directly; using a relay", "leader", conn.Peer(), "relay", conn.Via())
		} else if via != "" {
			r.log.Info("connected to the leader directly again", "leader", conn.Peer())
		}
		via = conn.Via()
		r.noteLeader(conn.Peer())
		s := r.newStream(ctx, conn)
		r.guarded.Store(conn.Guarded())
		r.setStream(s)
		select {
		case r.streams <- s:
		case <-time.After(time.Duration(r.peers.Lease().TTL)):
			s.Close() // the agent has left, so only a new search reveals a change of leader
		case <-ctx.Done():
		}
		conn = r.watch(s)
		s.Close()
		delay = s.reconnectDelay()
	}
}

// connection is the time during which one stream, or none, is the latest.
type connection struct {
	leader sup.NodeName
	ctx    context.Context
	end    context.CancelFunc
}

func newConnection(leader sup.NodeName) *connection {
	ctx, end := context.WithCancel(context.Background())
	return &connection{leader, ctx, end}
}

// Connection returns the leader from which the node gets its lease, or "". The context is done when the
// node has connected again, or has failed to.
func (r *Router) Connection() (sup.NodeName, context.Context) {
	c := r.connection.Load()
	return c.leader, c.ctx
}

func (r *Router) setStream(s *stream) {
	var leader sup.NodeName
	if s != nil {
		leader = s.Peer()
	}
	if r.stream.Swap(s) != s {
		r.connection.Swap(newConnection(leader)).end()
	}
}

func (r *Router) noteLeader(leader sup.NodeName) {
	if r.lastLeader != "" && r.lastLeader != leader {
		r.replacedAt.Store(new(time.Now()))
	}
	r.lastLeader = leader
}

// LeaderIsNew reports whether the leader has changed within the last lease. The other nodes may still be
// connecting to it.
func (r *Router) LeaderIsNew() bool {
	at := r.replacedAt.Load()
	return at != nil && time.Since(*at) < time.Duration(r.peers.Lease().TTL)
}

// LeaseLeft estimates the remaining lease for load control; only the agent decides when it ends. The result
// is not positive without a lease.
func (r *Router) LeaseLeft() time.Duration {
	if end := r.leaseEnd.Load(); end != nil {
		return time.Until(*end)
	}
	return 0
}

// stagger returns a wait of the given multiple of the stagger, which is zero in a small cluster. Every
// wait that delays a renewal for the sake of the servers' load comes from here.
func (r *Router) stagger(factor float64) time.Duration {
	wait := int64(factor * float64(r.peers.Stagger.Load()))
	return time.Duration(timeleft.BoundWait(wait, int64(r.LeaseLeft())))
}

// jitter returns a random delay that keeps the agents of a large cluster from dialing all at once.
func (r *Router) jitter() time.Duration { return rand.N(1 + r.stagger(1)) }

// watch returns a replacement for s, or nil once s is closed. It searches while a grant is overdue,
// and periodically while s is relayed. s stays open meanwhile, because the leader may only be slow.
func (r *Router) watch(s *stream) *rpc.SyncConn {
	timer := time.NewTimer(min(r.redialInterval(), s.untilOverdue()))
	defer timer.Stop()
	for searched := time.Now(); ; {
		select {
		case <-s.ctx.Done():
			return nil
		case <-timer.C:
		}
		ttl := time.Duration(r.peers.Lease().TTL)
		wait := s.untilOverdue()
		if wait > 0 && (s.Via() == "" || time.Since(searched) < ttl) {
			timer.Reset(wait)
			continue
		}
		var successor sup.NodeName
		if pause := r.stagger(0.5); pause > 0 && wait <= 0 && -wait < ttl/4 {
			// In a large cluster, a late grant usually means a busy leader, and a search by every agent
			// would overload it. Replacing a relayed stream would also restart the wait for the first
			// grant. A call on an open connection to a follower is much cheaper.
			timer.Reset(pause)
			if successor = r.successor(s.ctx, s.Peer(), ttl/4+wait); successor == "" {
				continue
			}
		}
		// Closing s does not cancel the search: its pending handshakes are then needed most.
		ctx, cancel := context.WithTimeout(s.parent, ttl)
		conn := r.search(ctx, successor, func() {
			if s.ctx.Err() != nil {
				r.setStream(nil)
			} else if s.Via() == "" && s.untilOverdue() > 0 {
				cancel() // the grant has arrived
			}
		})
		cancel()
		if conn != nil {
			differs := conn.Peer() != s.Peer() || conn.Via() != s.Via()
			if s.ctx.Err() != nil || differs && (s.untilOverdue() <= 0 || conn.Peer() == s.Peer() && conn.Via() == "") {
				return conn
			}
			conn.Close()
		}
		searched = time.Now()
		timer.Reset(2 * r.redialInterval()) // more handshakes would only slow a busy leader down
	}
}

// successor asks a random follower for the leader. It returns "" unless that differs from the previous
// one.
func (r *Router) successor(ctx context.Context, previous sup.NodeName, timeout time.Duration) sup.NodeName {
	followers := slices.DeleteFunc(slices.Clone(r.peers.Book.Names()), func(n sup.NodeName) bool { return n == previous })
	if len(followers) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	who, err := r.peers.Who(ctx, r.peers.Server(followers[rand.IntN(len(followers))]))
	if err != nil || who.Leader == previous {
		return ""
	}
	return who.Leader
}

// Relay returns the server through which this node reaches the leader, or "".
func (r *Router) Relay() sup.NodeName {
	if s := r.stream.Load(); s != nil {
		return s.Via()
	}
	return ""
}

// maxPending bounds the unanswered renewals that a stream tracks. Only the oldest matters.
const maxPending = 64

// stream is the agent's end of a sync stream.
type stream struct {
	*rpc.SyncConn
	router      *Router
	parent, ctx context.Context // ctx is done once the stream is closed
	cancel      context.CancelFunc

	mu      sync.Mutex // guards the fields below
	pending []renewal
	renewed time.Time // when the latest granted renewal was sent
}

type renewal struct {
	seq  uint64
	sent time.Time
	due  time.Time // when its grant is overdue
}

func (r *Router) newStream(ctx context.Context, conn *rpc.SyncConn) *stream {
	s := &stream{SyncConn: conn, router: r, parent: ctx}
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

func (s *stream) Leader() sup.NodeName { return s.Peer() }

func (s *stream) Close() error {
	s.cancel()
	return s.SyncConn.Close()
}

func (s *stream) Send(f lease.FromAgent) error {
	if f.Renew != nil {
		terms, rtt := s.router.peers.Lease(), s.router.peers.Port.RoundTrip()
		if !terms.AllowsBatching(rtt) {
			f.Renew = new(*f.Renew)
			f.Renew.Left = timeleft.Urgent(terms, f.Renew.Left)
		}
		// Renewals are already spread over H, so agents notice a silent leader in the order in which
		// their leases expire. Only the rest of the stagger needs jitter.
		jitter := rand.N(1 + max(s.router.stagger(1)-time.Duration(terms.H), 0))
		s.mu.Lock()
		if len(s.pending) < maxPending {
			now := time.Now()
			s.pending = append(s.pending, renewal{f.Renew.Seq, now, now.Add(terms.GrantTimeout(rtt) + jitter)})
		}
		s.mu.Unlock()
	}
	return s.SendFromAgent(f)
}

func (s *stream) Recv() (lease.ToAgent, error) {
	f, err := s.RecvToAgent()
	if err != nil && s.Via() == "" {
		s.router.node.Suspect(s.Peer())
	}
	if f.Grant != nil {
		s.router.peers.Stagger.Store(max(min(f.Grant.Stagger, int64(time.Minute)), 0))
		s.granted(f.Grant)
	}
	return f, err
}

// granted records the grant of a renewal, which also settles the earlier ones.
func (s *stream) granted(g *lease.Grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.pending) > 0 && s.pending[0].seq <= g.Seq {
		s.renewed = s.pending[0].sent
		s.router.leaseEnd.Store(new(s.renewed.Add(time.Duration(g.TTL))))
		s.pending = slices.Delete(s.pending, 0, 1)
	}
}

// untilOverdue returns the shortest time after which a grant can be overdue.
func (s *stream) untilOverdue() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pending) > 0 {
		return time.Until(s.pending[0].due)
	}
	return s.router.peers.Lease().GrantTimeout(s.router.peers.Port.RoundTrip())
}

// reconnectDelay returns the pause before the search that follows a closed stream. Renewals are spread
// over H, so their age spreads the agents over the stagger in the order in which their leases expire.
// The oldest are due when the leader's process has taken H/2 to exit, as a large one does; after a slower
// exit, some jitter remains so that they do not delay the election. The pause ends when a grant is overdue.
func (s *stream) reconnectDelay() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	delay := s.router.jitter()
	if !s.renewed.IsZero() {
		age := float64(time.Since(s.renewed)) / float64(s.router.peers.Lease().H)
		delay = max(delay/4, s.router.stagger(1.5-age))
	}
	if len(s.pending) > 0 {
		delay = min(delay, time.Until(s.pending[0].due))
	}
	return delay
}
