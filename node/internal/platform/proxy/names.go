package proxy

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// KindNames is a listener in the network of a private container. Its name is the container's supervisor,
// and the key of its Target is the container's.
const KindNames Kind = "names"

// NamesListener returns the listener of a supervisor's private containers.
func NamesListener(n sup.Name) Listener { return Listener{Kind: KindNames, Name: string(n)} }

// counted returns the listener under which the connections of l are counted and limited.
func (l Listener) counted() Listener {
	if l.Kind == KindNames {
		return NamesListener(sup.Name(l.Name))
	}
	return l
}

// siblingRequest names a port of a sibling.
type siblingRequest struct {
	Supervisor sup.Name       `json:"supervisor"`
	To         netip.AddrPort `json:"to"`
	Client     sup.ChildID    `json:"client,omitempty"`
}

// network is an index of an fsm.Network.
type network struct {
	account *account
	reaches func(client, sibling sup.ChildID) bool
	clients map[sup.NodeName]bool // the nodes that run a private container
	names   map[netip.Addr]*name
}

// name is a host name in a network. While an alias moves, it has the backends of both siblings.
type name struct {
	text     string
	rival    string // another name with the same address
	siblings []fsm.Sibling
	turn     atomic.Uint64

	// See fsm.Sibling.
	starting   bool
	launchedAt int64
}

func newNetworks(networks []fsm.Network, account func(Listener) *account) map[sup.Name]*network {
	all := map[sup.Name]*network{}
	for _, from := range networks {
		n := &network{
			account: account(NamesListener(from.Supervisor)), reaches: from.Reaches,
			clients: map[sup.NodeName]bool{}, names: map[netip.Addr]*name{},
		}
		all[from.Supervisor] = n
		for _, c := range from.Clients {
			n.clients[c.Node] = true
		}
		for _, sibling := range from.Siblings {
			for _, text := range sibling.Names() {
				addr := privatenet.AddressOf(text)
				if n.names[addr] == nil {
					n.names[addr] = &name{text: text}
					n.names[addr].turn.Store(uint64(rand.Uint32()))
				}
				host := n.names[addr]
				host.siblings = append(host.siblings, sibling)
				host.starting = host.starting || !sibling.Settled
				host.launchedAt = max(host.launchedAt, sibling.LaunchedAt)
				if !strings.EqualFold(host.text, text) {
					host.rival = text
				}
			}
		}
	}
	return all
}

// hasSibling reports whether a private container may connect to a command on this node.
func (c *Config) hasSibling() bool {
	return slices.ContainsFunc(c.Services.Networks, func(n fsm.Network) bool {
		return slices.ContainsFunc(n.Siblings, func(s fsm.Sibling) bool {
			return slices.ContainsFunc(s.Backends, func(b fsm.SiblingBackend) bool { return b.Backend.Node == c.Node })
		})
	})
}

// siblingPool returns the replicas that serve a port of a sibling. Any port may be asked for, so each
// connection has a pool of its own.
func (t *table) siblingPool(q siblingRequest) (*pool, error) {
	n := t.networks[q.Supervisor]
	if n == nil || n.names[q.To.Addr()] == nil {
		return nil, fmt.Errorf("no sibling has the address %s", q.To.Addr())
	}
	host, port := n.names[q.To.Addr()], int(q.To.Port())
	if host.rival != "" {
		return nil, fmt.Errorf("the names %s and %s have the same address; change one of them", host.text, host.rival)
	}
	var backends []fsm.Backend
	isReached := false
	for _, sibling := range host.siblings {
		if n.reaches(q.Client, sibling.ID) {
			isReached = true
			backends = append(backends, backendsAt(sibling, port)...)
		}
	}
	if !isReached {
		return nil, fmt.Errorf("%s shares no network with %s", q.Client, host.text)
	}
	if len(backends) == 0 {
		return nil, fmt.Errorf("no replica of %s is running with port %d", host.text, port)
	}
	p := newPool(backends, streamRequest{Sibling: &q}, n.account)
	p.turn = &host.turn
	return p, nil
}

// backendsAt returns the replicas of a sibling that serve a port, each with the port to which it leads.
func backendsAt(sibling fsm.Sibling, port int) (backends []fsm.Backend) {
	for _, b := range sibling.Backends {
		if b.AllPorts {
			b.Backend.Port = port
		}
		if b.AllPorts || b.Declared == 0 || b.Declared == port {
			backends = append(backends, b.Backend)
		}
	}
	return backends
}

// admitSibling returns the backend that a node asks for, if that node runs a private sibling of it.
func (t *table) admitSibling(from sup.NodeName, q streamRequest) (*pool, *fsm.Backend, error) {
	if n := t.networks[q.Sibling.Supervisor]; n == nil || !n.clients[from] {
		return nil, nil, &sup.Problem{
			Code: sup.CodeForbidden, Detail: fmt.Sprintf("node %s runs no private container of %s",
				from, q.Sibling.Supervisor),
		}
	}
	if p, err := t.siblingPool(*q.Sibling); err == nil {
		if b := p.backend(q.Run); b != nil && b.Node == t.Node {
			return p, b, nil
		}
	}
	return nil, nil, request.NotRunning(q.Run.Key, "is not running behind "+q.Sibling.To.String())
}

// serveNames serves the connections of a private container to its siblings. opened is the message with opOpened.
func (s *server) serveNames(l *listener, opened message) {
	g := &gate{listener: l, connect: func(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
		return s.connectSibling(ctx, siblingRequest{Supervisor: sup.Name(l.Name), To: to, Client: l.Target.Key.Child})
	}}
	s.unsettled.Add(1) // the next proxy cannot serve the gate before this one has left it
	s.serving.Go(func() {
		defer s.unsettled.Add(-1)
		if opened.Refusal != nil {
			l.account.fail(ProblemOf(opened.Refusal))
		} else if opened.socket == nil {
			l.account.fail(errNoDescriptor)
		} else if err := privatenet.ServeGate(l.stop, opened.socket, g.admit); err != nil {
			l.account.fail(err)
		}
	})
	s.forward(l, func(ctx context.Context, client net.Conn) (net.Conn, error) {
		to, err := privatenet.Destination(client.(*net.TCPConn))
		if err != nil {
			return nil, err
		}
		return g.claim(ctx, to)
	})
}

// claimTimeout is how long a connection to a sibling waits for its client, which may have given up.
const claimTimeout = time.Second

// gate connects to a sibling before the client's handshake completes, and keeps that connection for the
// client. A separate probe would show up in the sibling's log, and MySQL blocks hosts that send many.
type gate struct {
	listener  *listener
	connect   func(context.Context, netip.AddrPort) (net.Conn, error)
	unclaimed sync.Map // *net.Conn → its destination
}

// admit reports whether a client's handshake may complete. At the limit of connections, and when the
// listener stops, clients are let into its backlog to wait there.
func (g *gate) admit(to netip.AddrPort) bool {
	stop, account := g.listener.stop, g.listener.account
	release := account.slots.Take()
	if release == nil {
		return true
	}
	defer release()
	ctx, cancel := context.WithTimeout(stop, connectTimeout)
	defer cancel()
	conn, err := g.connect(ctx, to)
	if err != nil {
		account.fail(err)
		return stop.Err() != nil
	}
	g.unclaimed.Store(&conn, to)
	time.AfterFunc(claimTimeout, func() {
		if g.unclaimed.CompareAndDelete(&conn, to) {
			mux.Reset(conn)
		}
	})
	return true
}

// claim returns a connection for an accepted client. It ignores the client's port, which NAT can change.
func (g *gate) claim(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	for conn := range g.unclaimed.Range {
		if g.unclaimed.CompareAndDelete(conn, to) {
			return *conn.(*net.Conn), nil
		}
	}
	return g.connect(ctx, to)
}
