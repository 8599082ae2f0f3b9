package execsvc

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/tunnel"
)

// methodConnect makes a node dial a port of a local command: connectRequest → connectReply. The
// caller then opens a tunnel with the returned ticket.
const methodConnect = "connect"

const (
	// ticketTTL is how long a dialed connection waits for its tunnel.
	ticketTTL = 5 * time.Second
	// maxTickets bounds the waiting connections.
	maxTickets = 256
	// Bounds of the backoff while a command does not accept connections.
	minConnectRetry, maxConnectRetry = 20 * time.Millisecond, 250 * time.Millisecond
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
	mu      sync.Mutex        // guards all
	waiting map[string]ticket // dialed connections whose tunnel has not arrived
	clients map[net.Conn]bool // clients being served
	closed  bool
}

func newTunnels() *tunnels {
	return &tunnels{waiting: map[string]ticket{}, clients: map[net.Conn]bool{}}
}

type ticket struct {
	conn   net.Conn
	owner  sup.NodeName
	expiry *time.Timer
}

// issue reserves conn for a node and returns its ticket.
func (t *tunnels) issue(conn net.Conn, owner sup.NodeName) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || len(t.waiting) >= maxTickets {
		conn.Close()
		return "", &sup.Problem{Code: sup.CodeBusy, Bound: maxTickets, Detail: "too many pending connections to commands on this node"}
	}
	text := rand.Text()
	t.waiting[text] = ticket{conn, owner, time.AfterFunc(ticketTTL, func() {
		if late := t.redeem(text, owner); late != nil {
			late.Close()
		}
	})}
	return text, nil
}

// redeem returns the connection for a ticket, or nil.
func (t *tunnels) redeem(text string, owner sup.NodeName) net.Conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	pending, ok := t.waiting[text]
	if !ok || pending.owner != owner {
		return nil
	}
	delete(t.waiting, text)
	pending.expiry.Stop()
	return pending.conn
}

func (t *tunnels) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	for _, pending := range t.waiting {
		pending.expiry.Stop()
		pending.conn.Close()
	}
	for client := range t.clients {
		client.Close()
	}
	clear(t.waiting)
}

// track registers client until untrack is called. After shutdown it closes client.
func (t *tunnels) track(client net.Conn) (untrack func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.clients[client] = true; t.closed {
		client.Close()
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.clients, client)
	}
}

func (s *Service) serveTunnels() {
	handle(s, methodConnect, func(ctx context.Context, from sup.NodeName, q connectRequest) (any, error) {
		conn, err := s.dialCommand(ctx, q)
		if err != nil {
			return nil, err
		}
		text, err := s.tunnels.issue(conn, from)
		return connectReply{text}, err
	})
	s.peers.Port.OnTunnel(func(from sup.NodeName, text string, through net.Conn) {
		if conn := s.tunnels.redeem(text, from); conn != nil {
			s.logTunnelError(tunnel.Carry(conn, through))
		}
	})
}

// dialCommand connects to a local command.
func (s *Service) dialCommand(ctx context.Context, q connectRequest) (net.Conn, error) {
	runner := s.runner.Load()
	if runner == nil {
		return nil, notRunning(q.Key, "is no longer running on node "+string(s.peers.Name))
	}
	conn, err := runner.Dial(ctx, q.Key, q.Inc, q.Port)
	if err != nil {
		return nil, &sup.Problem{Code: sup.CodeNotListening, Supervisor: q.Key.Supervisor, Child: q.Key.Child,
			Detail: fmt.Sprintf("cannot connect to child %s at port %d on node %s: %s", q.Key, q.Port, s.peers.Name, err)}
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
	// A stale read is safe because the target node checks the incarnation. Only the leader can
	// resolve a global name.
	var lastErr error // more informative than the error of a canceled attempt
	if name == "" {
		t, err := s.connect(ctx, k, name, port, true)
		if err == nil {
			return t, nil
		}
		lastErr = err
	}
	for pause := minConnectRetry; ; pause = min(2*pause, maxConnectRetry) {
		t, err := s.connect(ctx, k, name, port, false)
		if err != nil && lastErr != nil && ctx.Err() != nil {
			return nil, lastErr
		}
		lastErr = err
		var p *sup.Problem
		if err == nil || !errors.As(err, &p) || p.Code != sup.CodeNotRunning && p.Code != sup.CodeNotListening && p.Code != sup.CodeNodeUnreachable && p.Code != sup.CodeNoLeader {
			return t, err
		}
		if s.life.Sleep(ctx, pause) != nil {
			return nil, err
		}
	}
}

// connect makes one attempt.
func (s *Service) connect(ctx context.Context, k sup.Key, name string, port int, stale bool) (*Tunnel, error) {
	child, _, err := s.cluster.Child(ctx, k, name, stale)
	if err != nil {
		return nil, timeoutProblem(ctx, err)
	}
	k = sup.Key{Supervisor: child.Supervisor, Child: child.ID}
	switch {
	case child.Behavior != sup.ExecBehavior:
		return nil, notACommand(k, child.Behavior, "has ports of its own")
	case child.Status != sup.StatusRunning:
		return nil, notRunning(k, fmt.Sprintf("is %s", child.Status))
	}
	at, req := child.Node, connectRequest{Key: k, Inc: sup.IncarnationOf(child.Incarnation), Port: port}
	if at == s.peers.Name {
		conn, err := s.dialCommand(ctx, req)
		return &Tunnel{s, conn, true}, err
	}
	addr, err := s.cluster.NodeAddr(ctx, at)
	if err != nil {
		return nil, timeoutProblem(ctx, err)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var reply connectReply
	err = s.peers.Port.Call(ctx, addr, at, methodConnect, req, &reply)
	var conn net.Conn
	if err == nil {
		conn, err = s.peers.Port.DialTunnel(ctx, addr, at, reply.Ticket)
	}
	if err != nil {
		return nil, callError(k, at, err, "port forwarding")
	}
	return &Tunnel{s, conn, false}, nil
}

// timeoutProblem converts the error of a read that timed out into a problem.
func timeoutProblem(ctx context.Context, err error) error {
	if ctx.Err() == nil || errors.As(err, new(*sup.Problem)) {
		return err
	}
	return &sup.Problem{Code: sup.CodeNoLeader, Detail: "no leader was reached in time"}
}

// Serve copies data until either side closes, ctx is done or the service is closed.
func (t *Tunnel) Serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	defer t.conn.Close()
	defer t.service.tunnels.track(client)()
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
