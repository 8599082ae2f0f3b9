package ports

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/internal/stream/tunnel"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// methodConnect makes a node dial a port of a local command: connectRequest → connectReply. The
// caller then opens a tunnel with the returned ticket.
const methodConnect = "connect"

const (
	// ticketTTL is how long a dialed connection waits for its tunnel.
	ticketTTL = 5 * time.Second
	// maxTickets bounds the waiting connections.
	maxTickets = 256
)

type connectRequest struct {
	Key  sup.Key         `cbor:"1,keyasint"`
	Inc  sup.Incarnation `cbor:"2,keyasint"`
	Port int             `cbor:"3,keyasint"`
}

type connectReply struct {
	Ticket string `cbor:"1,keyasint"`
}

// tunnels tracks the connections to close at shutdown.
type tunnels struct {
	traffic mux.Traffic // of the multiplexed connections

	mu      sync.Mutex        // guards what follows
	waiting map[string]ticket // tickets whose tunnel has not arrived
	clients map[*func()]bool  // aborts the clients being served
	closed  bool
}

func newTunnels() *tunnels {
	return &tunnels{waiting: map[string]ticket{}, clients: map[*func()]bool{}}
}

type ticket struct {
	serve  func(through net.Conn)
	cancel func() // called instead of serve
	owner  sup.NodeName
	expiry *time.Timer
}

// issue returns a ticket with which owner can open one tunnel.
func (t *tunnels) issue(owner sup.NodeName, ttl time.Duration, serve func(net.Conn), cancel func()) (connectReply, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || len(t.waiting) >= maxTickets {
		cancel()
		return connectReply{}, &sup.Problem{
			Code: sup.CodeBusy, Bound: maxTickets, Detail: "too many pending connections to commands on this node",
		}
	}
	text := rand.Text()
	t.waiting[text] = ticket{serve, cancel, owner, time.AfterFunc(ttl, func() {
		if t.redeem(text, owner) != nil {
			cancel()
		}
	})}
	return connectReply{text}, nil
}

// redeem returns the handler of a ticket, or nil.
func (t *tunnels) redeem(text string, owner sup.NodeName) func(net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	pending, ok := t.waiting[text]
	if !ok || pending.owner != owner {
		return nil
	}
	delete(t.waiting, text)
	pending.expiry.Stop()
	return pending.serve
}

func (t *tunnels) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	for _, pending := range t.waiting {
		pending.expiry.Stop()
		pending.cancel()
	}
	for abort := range t.clients {
		(*abort)()
	}
	clear(t.waiting)
}

// active reports whether any client is being served.
func (t *tunnels) active() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.clients) > 0
}

// track registers a client until untrack is called. abort is called at or after shutdown.
func (t *tunnels) track(abort func()) (untrack func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clients[&abort] = true
	if t.closed {
		abort()
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.clients, &abort)
	}
}

func (s *Service) serveTunnels() {
	service.Handle(s.host, methodConnect, service.Role(sup.RoleOperator),
		func(ctx context.Context, from sup.NodeName, q connectRequest) (any, error) {
			conn, err := s.dialCommand(ctx, (*guardian.Runner).Dial, q)
			if err != nil {
				return nil, err
			}
			return s.tunnels.issue(from, s.peers.Port.Timeout(ticketTTL), func(through net.Conn) {
				s.logTunnelError(tunnel.Carry(conn, through))
			}, func() { conn.Close() })
		})
	service.Handle(s.host, methodForward, service.Role(sup.RoleOperator),
		func(_ context.Context, from sup.NodeName, q connectRequest) (any, error) {
			dial := func(ctx context.Context, _ func(any) error) (mux.Upstream, error) {
				return s.piped(s.dialCommand(ctx, (*guardian.Runner).Dial, q))
			}
			return s.tunnels.issue(from, s.peers.Port.Timeout(ticketTTL), func(through net.Conn) {
				s.serveCarrier(context.Background(), through, dial)
			}, func() {})
		})
	s.peers.Port.OnTunnel(func(from sup.NodeName, text string, through net.Conn) {
		if serve := s.tunnels.redeem(text, from); serve != nil {
			serve(through)
		} else if p := s.publisher.Load(); p != nil && text == publishTicket {
			p.Proxy.ServeCarrier(s.accepting, from, through)
		}
	})
}

// IssueTicket lets another service of this node accept one tunnel from owner.
func (s *Service) IssueTicket(owner sup.NodeName, serve func(net.Conn)) (string, error) {
	reply, err := s.tunnels.issue(owner, s.peers.Port.Timeout(ticketTTL), serve, func() {})
	return reply.Ticket, err
}

// dialFunc is Dial or DialService.
type dialFunc = func(*guardian.Runner, context.Context, sup.Key, sup.Incarnation, int) (net.Conn, error)

// dialCommand connects to a local command.
func (s *Service) dialCommand(ctx context.Context, dial dialFunc, q connectRequest) (net.Conn, error) {
	runner := s.runner.Load()
	if runner == nil {
		return nil, request.NotRunning(q.Key, "is no longer running on node "+string(s.peers.Name))
	}
	conn, err := dial(runner, ctx, q.Key, q.Inc, q.Port)
	if err != nil {
		at := ""
		if q.Port != 0 {
			at = fmt.Sprintf("at port %d ", q.Port)
		}
		return nil, &sup.Problem{Code: sup.CodeNotListening, Supervisor: q.Key.Supervisor, Child: q.Key.Child,
			Detail: fmt.Sprintf("cannot connect to child %s %son node %s: %s", q.Key, at, s.peers.Name, err)}
	}
	return conn, nil
}

// Tunnel is a connection to a port of a command. The caller must call Serve or Close.
type Tunnel struct {
	service *Service
	conn    net.Conn
	local   bool // conn leads directly to the command
}

// Connect connects to a port of a command, retrying until the command listens or ctx is done.
func (s *Service) Connect(ctx context.Context, k sup.Key, name string, port int) (*Tunnel, error) {
	r := newResolver(s.cluster, s.peers.Port.Timeout, Target{k, name, port}, func(endpoint) bool { return true })
	var lastErr error // more informative than the error of a canceled attempt
	for pause := proxy.MinRetry; ; pause = min(2*pause, proxy.MaxRetry) {
		t, err := firstEndpoint(ctx, r, s.connect)
		deadline, bounded := ctx.Deadline()
		overdue := bounded && !time.Now().Before(deadline) // the other node may notice that before ctx does
		if err != nil && lastErr != nil && (overdue || ctx.Err() != nil) {
			return nil, lastErr
		}
		switch lastErr = err; codeOf(err) {
		case sup.CodeNotRunning, sup.CodeNotListening, sup.CodeNodeUnreachable, sup.CodeNoLeader:
			if s.life.Sleep(ctx, pause) != nil {
				return nil, err
			}
		default:
			return t, err
		}
	}
}

func (s *Service) connect(ctx context.Context, e endpoint) (*Tunnel, error) {
	if e.node == s.peers.Name {
		conn, err := s.dialCommand(ctx, (*guardian.Runner).Dial, e.connectRequest)
		return &Tunnel{s, conn, true}, err
	}
	conn, err := s.openTunnel(ctx, methodConnect, e)
	return &Tunnel{s, conn, false}, err
}

// openTunnel obtains a ticket from the endpoint's node and redeems it.
func (s *Service) openTunnel(ctx context.Context, method string, e endpoint) (conn net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.peers.Port.Timeout(callTimeout))
	defer cancel()
	addr, err := s.cluster.NodeAddr(ctx, e.node)
	if err != nil {
		return nil, timeoutProblem(ctx, err)
	}
	var reply connectReply
	if err = s.peers.Port.Call(ctx, addr, e.node, method, e.connectRequest, &reply); err == nil {
		conn, err = s.peers.Port.DialTunnel(ctx, addr, e.node, reply.Ticket)
	}
	if err != nil {
		return nil, peers.ChildCallError(e.Key, e.node, err)
	}
	return conn, nil
}

// timeoutProblem converts the error of a read that timed out into a problem.
func timeoutProblem(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil || codeOf(err) != "" {
		return err
	}
	return &sup.Problem{Code: sup.CodeNoLeader, Detail: "no leader was reached in time"}
}

// Serve copies data until either side closes, ctx is done or the service is closed.
func (t *Tunnel) Serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	defer t.conn.Close()
	defer t.service.tunnels.track(func() { client.Close() })()
	defer context.AfterFunc(ctx, func() { client.Close() })()
	if t.local {
		t.service.logTunnelError(tunnel.Carry(t.conn, client))
	} else {
		tunnel.Join(t.conn, client)
	}
}

// Close closes a tunnel that is not being served.
func (t *Tunnel) Close() { t.conn.Close() }

func (s *Service) logTunnelError(err error) {
	if err != nil {
		s.log.Debug("tunnel to command failed", "error", err)
	}
}
