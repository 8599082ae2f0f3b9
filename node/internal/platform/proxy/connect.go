package proxy

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// connectTimeout is how long a client waits for a replica.
	connectTimeout = 10 * time.Second
	// FailoverTimeout bounds an attempt when there are replicas on other nodes to try.
	FailoverTimeout = time.Second
	// Bounds of the backoff while no command accepts a connection.
	MinRetry, MaxRetry = 20 * time.Millisecond, 250 * time.Millisecond
)

var errNoReplica = errors.New("no replica is running")

// connect retries until a replica accepts the connection or ctx is done. find may return nil.
func (s *server) connect(ctx context.Context, find func(*table) *pool) (conn net.Conn, backend *fsm.Backend, err error) {
	err = s.tryReplicas(ctx, time.Time{}, find, "", func(p *pool, b *fsm.Backend, lastResort bool) (err error) {
		backend = b
		conn, err = s.dial(ctx, p, b, lastResort)
		return err
	})
	return conn, backend, err
}

// tryReplicas offers replicas in turn until try returns nil, ctx is done or the deadline has passed, unless that is zero.
// It is not a part of ctx, whose timer would cost every request a few percent. cookie is for a sticky route.
func (s *server) tryReplicas(
	ctx context.Context, deadline time.Time, find func(*table) *pool, cookie string,
	try func(p *pool, b *fsm.Backend, lastResort bool) error,
) error {
	failure := errNoReplica
	isOver := func() bool { return ctx.Err() != nil || !deadline.IsZero() && !time.Now().Before(deadline) }
	for pause := MinRetry; ; pause = min(2*pause, MaxRetry) {
		t := s.table.Load()
		if p := find(t); p != nil {
			failed, retrying := map[sup.NodeName]bool{}, pause > MinRetry
			if retrying { // or every second attempt could begin with the same backend
				p.turn.Add(uint64(rand.Uint32()))
				p.fallback.Add(uint64(rand.Uint32()))
			}
			for b := range p.candidatesFor(cookie, s.avoids) {
				if failed[b.Node] {
					continue
				}
				err := try(p, b, retrying || !b.Ready)
				if err == nil {
					return nil
				}
				if !isOver() || failure == errNoReplica { // a canceled attempt says less
					failure = err
				}
				if isOver() {
					return failure
				}
				if problem, ok := errors.AsType[*sup.Problem](err); ok && problem.Code == sup.CodeNodeUnreachable {
					failed[b.Node] = true
					s.silent.Add(b.Node)
				}
			}
		}
		var expired <-chan time.Time
		if !deadline.IsZero() {
			expired = time.After(time.Until(deadline))
		}
		select {
		case <-t.outdated:
		case <-time.After(pause):
		case <-expired:
			return failure
		case <-ctx.Done():
			return failure
		case <-s.node.attached.Done(): // a retired proxy gets no more tables or dials, so the client must ask the next one
			return failure
		}
	}
}

func (s *server) avoids(node sup.NodeName) bool {
	return node != s.table.Load().Node && s.silent.Has(node, func() bool { return s.remote.Ready(node) })
}

// dial makes one attempt to connect to a backend on any node.
func (s *server) dial(ctx context.Context, p *pool, b *fsm.Backend, lastResort bool) (net.Conn, error) {
	t := s.table.Load()
	if b.Node != t.Node {
		if err := acquire(ctx, p.account.remoteDials); err != nil {
			return nil, err
		}
		defer func() { <-p.account.remoteDials }()
	}
	if p.spread && !s.avoids(b.Node) { // a last resort gets all the remaining time
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, FailoverTimeout+t.Latency)
		defer cancel()
	}
	if b.Node == t.Node {
		return s.dialLocal(ctx, p, b, lastResort)
	}
	q := p.request
	q.Run, q.LastResort, q.Client = idOf(b), lastResort, privatenet.ClientOf(ctx)
	conn, err := s.remote.Open(ctx, b.Node, q)
	if r, refused := errors.AsType[*mux.Refusal](err); refused {
		return nil, ProblemOf(r)
	} else if err != nil {
		return nil, peers.ChildCallError(b.Key, b.Node, err)
	}
	return conn, nil
}

func (s *server) dialLocal(ctx context.Context, p *pool, b *fsm.Backend, lastResort bool) (net.Conn, error) {
	if err := acquire(ctx, p.account.localDials); err != nil {
		return nil, err
	}
	defer func() { <-p.account.localDials }()
	if b.Proxy { // servers accept the header only from addresses that they trust
		ctx = privatenet.WithClient(ctx, netip.Addr{})
	}
	target := Target{Key: b.Key, Inc: b.Inc, Port: b.Port, LastResort: lastResort, WebSocket: p.request.WebSocket}
	target.Route = p.request.Route != "" && !target.WebSocket
	target.Sibling = p.request.Sibling != nil
	conn, _, err := s.node.dial(ctx, message{Target: &target})
	if err != nil {
		return nil, err
	}
	return conn, nil
}

func acquire(ctx context.Context, slots chan struct{}) error {
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return &sup.Problem{Code: sup.CodeBusy, Detail: "too many connections are being established"}
	}
}
