package courier

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/actors/ref"
	"github.com/supnode/supnode/internal/host/pause"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Limits. A message that would exceed a queue or call limit fails with ErrBusy.
const (
	// MaxValue is the maximum size of an encoded message or reply, in bytes.
	MaxValue = 8 << 20
	// MaxQueued and MaxQueuedBytes limit the send queue for each peer.
	MaxQueued      = 16 << 10
	MaxQueuedBytes = 64 << 20
	// MaxCalls limits the outstanding calls to each peer.
	MaxCalls = 16 << 10
	// MaxServed limits the incoming calls in progress.
	MaxServed = 16 << 10
)

// askTimeout limits a cast's directory lookup if its context has no deadline.
func (c *Courier) askTimeout() time.Duration {
	if port, ok := c.port.(*rpc.Port); ok {
		return port.Timeout(time.Second)
	}
	return time.Second
}

// retryEvery is the delay before redialing an unreachable peer.
const retryEvery = 50 * time.Millisecond

// Port opens message streams; *rpc.Port is one.
type Port interface {
	DialMessages(ctx context.Context, addr string, to sup.NodeName) (*rpc.MessageConn, error)
}

// Config configures a Courier. Only Pauses and Logger are optional.
type Config struct {
	Node      sup.NodeName
	Port      Port
	Directory Directory
	Pauses    *pause.Clock // of a local node; timeouts then do not count the pauses of its process
	Logger    hclog.Logger
}

// Courier exchanges actor messages with other nodes. It implements actor.Router.
type Courier struct {
	node   sup.NodeName
	port   Port
	dir    Directory
	pauses *pause.Clock
	log    hclog.Logger
	system *actorhost.System

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	tasks  sync.WaitGroup
	served atomic.Int64 // incoming calls in progress

	refusing    atomic.Bool     // set by Drain
	finding     context.Context // ends with Drain; calls wait for their child only until then
	stopFinding context.CancelFunc

	received, lost atomic.Uint64
	latest         atomic.Pointer[route] // most recently used route
	finished       sync.Pool             // of *pendingCall; not global, because synctest bubbles cannot share channels

	mu        sync.Mutex // guards what follows
	closed    bool
	peers     map[target]*peerConn
	routes    map[ref.Place]*route
	receivers map[sup.NodeName]*receiver // newest stream from each peer
}

// target is a node at an address.
type target struct {
	node sup.NodeName
	addr string
}

// New returns a Courier. Call Use before sending or serving messages.
func New(c Config) *Courier {
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
	r := &Courier{
		node: c.Node, port: c.Port, dir: c.Directory, pauses: c.Pauses, log: c.Logger, peers: map[target]*peerConn{},
		routes: map[ref.Place]*route{}, receivers: map[sup.NodeName]*receiver{},
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.finding, r.stopFinding = context.WithCancel(context.Background())
	return r
}

// Use connects the Courier to the local actors.
func (c *Courier) Use(s *actorhost.System) { c.system = s }

// Close closes all outgoing streams and waits for their goroutines. Incoming streams end with the
// port.
func (c *Courier) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.tasks.Wait()
}

// Drop closes the streams to a failed node, so that outstanding calls return ErrOutcomeUnknown
// instead of waiting for a frozen host.
func (c *Courier) Drop(node sup.NodeName) {
	for _, l := range c.allPeers() {
		if l.t.node == node {
			l.cut()
		}
	}
}

// allPeers returns a snapshot of the connections, because peerConn.mu is acquired before
// Courier.mu.
func (c *Courier) allPeers() []*peerConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.peers))
}

// Stats holds a Courier's counters and queue lengths.
type Stats struct {
	Sent, Received uint64 // messages to and from other nodes
	Lost           uint64 // accepted casts that never reached a mailbox
	Queued         int    // messages waiting to be sent
	Calls          int    // outgoing calls waiting for a reply
	Served         int    // incoming calls in progress
}

// Stats returns the counters.
func (c *Courier) Stats() Stats {
	s := Stats{Received: c.received.Load(), Lost: c.lost.Load(), Served: int(c.served.Load())}
	for _, l := range c.allPeers() {
		posted, queued, calls := l.load()
		s.Sent += posted
		s.Queued += queued
		s.Calls += calls
	}
	return s
}

// start runs f on a goroutine that Close waits for; false when the courier is closed.
func (c *Courier) start(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.tasks.Go(f)
	return true
}

var _ interface {
	actorhost.Router
	actorhost.Timekeeper
} = (*Courier)(nil)
