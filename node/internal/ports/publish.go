package ports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	proxyproto "github.com/pires/go-proxyproto"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/internal/mux"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// publishTicket opens the carrier for published ports. It is no secret: the destination checks each
// connection against its own table.
const publishTicket = "publish"

const (
	// publishTimeout is how long a connection waits for a replica.
	publishTimeout = 10 * time.Second
	// bindRetry is the pause before a node tries again to open a port.
	bindRetry = 250 * time.Millisecond
	// portReserve is how many connections a port can accept while others have used up the node's limit.
	portReserve = 64
)

// defaultAddr is the address of ports that only local clients use. It needs no permission.
var defaultAddr = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// Publisher serves the published ports of one node.
type Publisher struct {
	*Service
	source Source
	allow  []netip.Prefix
	open   chan struct{} // one element per accepted connection
	remote *mux.Client[sup.NodeName]
	table  tableHolder
	silent penalties

	external, internal portGroup                         // the ports on other addresses and on defaultAddr
	inherited          map[sup.ListenAddr]inplace.Socket // from Restore until Run serves them

	mu    sync.Mutex
	binds map[sup.ListenAddr]error // the result of the latest attempt to listen
}

// Publish registers the handlers for published ports. Besides loopback, ports may listen on the
// addresses in allow. The caller must call Run.
func (s *Service) Publish(source Source, allow []netip.Prefix) *Publisher {
	// A connection to a local command takes two of the node's forwarded connections, and a sixteenth
	// of those is left for the ports' reserves.
	open := make(chan struct{}, cap(s.forwarded)*15/32)
	p := &Publisher{Service: s, source: source, allow: allow, open: open, binds: map[sup.ListenAddr]error{}}
	p.table.init()
	p.registerHandlers()
	s.publisher.Store(p)
	return p
}

// Run keeps the table of services and the listeners up to date until ctx is done.
func (p *Publisher) Run(ctx context.Context) {
	p.remote = mux.NewClient(ctx, p.dialNode)
	defer p.remote.Close()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { p.followTable(ctx) })
	listeners := map[sup.ListenAddr]context.CancelFunc{}
	for {
		t := p.table.load()
		for listen, stop := range listeners {
			if !t.listens(listen, p.peers.Name) {
				stop()
				delete(listeners, listen)
				p.mu.Lock()
				delete(p.binds, listen)
				p.mu.Unlock()
			}
		}
		for listen := range t.ports {
			if listeners[listen] == nil && t.listens(listen, p.peers.Name) {
				stop, cancel := context.WithCancel(p.accepting)
				listeners[listen] = cancel
				socket := p.inherited[listen]
				delete(p.inherited, listen)
				tasks.Go(func() { p.listen(ctx, stop, listen, socket) })
			}
		}
		for _, socket := range p.inherited {
			socket.Close() // its port is no longer published
		}
		p.inherited = nil
		select {
		case <-t.outdated:
		case <-ctx.Done():
			return
		}
	}
}

// listens reports whether the node may have a listener.
func (p *Publisher) listens() bool { return p != nil && len(p.table.load().ports) > 0 }

// listen serves one port until stop is done. Its connections last until ctx is done. It opens a
// socket unless it is given one.
func (p *Publisher) listen(ctx, stop context.Context, listen sup.ListenAddr, socket inplace.Socket) {
	forwarder := mux.Listener{
		Open: p.open, Reserve: portReserve, Timeout: publishTimeout,
		Connect: func(ctx context.Context, client net.Conn) (mux.Upstream, error) {
			return p.groupOf(listen).count(func() (mux.Upstream, error) {
				return p.limited(func() (mux.Upstream, error) { return p.connect(ctx, listen, client) })
			})
		},
		Report: func(err error) {
			p.log.Debug("cannot serve a connection to a published port", "listen", listen, "error", err)
		},
	}
	for socket == nil {
		if stop.Err() != nil || ctx.Err() != nil {
			return
		}
		if l, err := p.bind(listen, net.ListenConfig{}); err == nil {
			socket = l.(*net.TCPListener)
		} else {
			p.recordBind(listen, err)
			_ = p.life.Sleep(stop, bindRetry) // the loop checks
		}
	}
	p.recordBind(listen, nil)
	forwarder.Serve(ctx, stop, p.groupOf(listen).Add(listenerName(listen), socket))
}

// allows reports whether publish.allow permits an address.
func (p *Publisher) allows(listen sup.ListenAddr) bool {
	ip := listen.AddrPort().Addr()
	return ip == defaultAddr || slices.ContainsFunc(p.allow, func(allowed netip.Prefix) bool { return allowed.Contains(ip) })
}

var errNotAllowed = errors.New("the address is not in the node's publish.allow")

func (p *Publisher) bind(listen sup.ListenAddr, config net.ListenConfig) (net.Listener, error) {
	if !p.allows(listen) {
		return nil, errNotAllowed
	}
	network := "tcp"
	if listen.AddrPort().Addr().Is4() {
		network = "tcp4" // or 0.0.0.0 would include IPv6
	}
	return config.Listen(context.Background(), network, string(listen))
}

func (p *Publisher) recordBind(listen sup.ListenAddr, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil && p.binds[listen] == nil {
		p.log.Info("cannot listen on a published port; retrying", "listen", listen, "error", err)
	}
	p.binds[listen] = err
}

// connect retries until a replica accepts the connection or ctx is done.
func (p *Publisher) connect(ctx context.Context, listen sup.ListenAddr, client net.Conn) (mux.Upstream, error) {
	err := errors.New("no replica is running")
	for pause := minConnectRetry; ; pause = min(2*pause, maxConnectRetry) {
		t := p.table.load()
		if port := t.ports[listen]; port != nil {
			failed, retrying := map[sup.NodeName]bool{}, pause > minConnectRetry
			if retrying { // or every second attempt could begin with the same backend
				port.turn.Add(uint64(rand.Uint32()))
			}
			for b := range port.candidates(p.avoids) {
				if failed[b.Node] {
					continue
				}
				var upstream mux.Upstream
				if upstream, err = p.dialBackend(ctx, port, b, client, retrying || !b.Ready); err == nil || ctx.Err() != nil {
					return upstream, err
				}
				if codeOf(err) == sup.CodeNodeUnreachable {
					failed[b.Node] = true
					p.silent.add(b.Node)
				}
			}
		}
		select {
		case <-t.outdated:
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func (p *Publisher) avoids(node sup.NodeName) bool {
	return p.silent.has(node, func() bool { return p.remote.Ready(node) })
}

// publishRequest begins a stream on the carrier for published ports.
type publishRequest struct {
	Listen sup.ListenAddr `json:"listen"`
	Run    backendID      `json:"run"`
	// LastResort accepts an unready command, because the sender has found no ready one.
	LastResort bool `json:"last_resort,omitempty"`
}

func (p *Publisher) dialBackend(ctx context.Context, port *publishedPort, b *fsm.Backend, client net.Conn, lastResort bool) (mux.Upstream, error) {
	if port.spread && !p.avoids(b.Node) { // a last resort gets all the remaining time
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.peers.Port.Timeout(failoverTimeout))
		defer cancel()
	}
	pipe := func(conn net.Conn, err error) (mux.Upstream, error) {
		if err == nil && b.Proxy {
			if _, err = proxyproto.HeaderProxyFromAddrs(1, client.RemoteAddr(), client.LocalAddr()).WriteTo(conn); err != nil {
				mux.Reset(conn)
			}
		}
		return p.piped(conn, err)
	}
	if b.Node == p.peers.Name {
		return p.limited(func() (mux.Upstream, error) { return pipe(p.dialLocal(ctx, b, lastResort)) })
	}
	conn, err := p.remote.Open(ctx, b.Node, publishRequest{port.Listen, idOf(b), lastResort})
	if r, refused := errors.AsType[*mux.Refusal](err); refused {
		return nil, &sup.Problem{Code: sup.Code(r.Code), Detail: r.Detail}
	} else if err != nil {
		return nil, peers.ChildCallError(b.Key, b.Node, err, "published ports")
	}
	return pipe(conn, nil)
}

// dialLocal connects to a command on this node. The table learns of a failed recheck later than the
// node does, and not at all without a leader.
func (p *Publisher) dialLocal(ctx context.Context, b *fsm.Backend, lastResort bool) (net.Conn, error) {
	if r := p.runner.Load(); !lastResort && r != nil && r.Unready(b.Key, b.Inc) {
		return nil, request.NotRunning(b.Key, "is unready")
	}
	return p.dialCommand(ctx, connectRequest{b.Key, b.Inc, b.Port})
}

func (p *Publisher) dialNode(ctx context.Context, node sup.NodeName) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithTimeout(ctx, p.peers.Port.Timeout(callTimeout))
	defer cancel()
	return p.peers.Port.DialTunnel(ctx, cmp.Or(p.table.load().addrs[node], p.peers.Book.Addr(node)), node, publishTicket)
}

// serveNode serves the connections that another node has accepted.
func (p *Publisher) serveNode(from sup.NodeName, carrier net.Conn) {
	p.serveCarrier(context.Background(), carrier, func(ctx context.Context, read func(any) error) (mux.Upstream, error) {
		var q publishRequest
		if err := read(&q); err != nil {
			return nil, err
		}
		b, err := p.table.load().admit(from, q)
		if err != nil {
			return nil, err
		}
		group := p.groupOf(q.Listen)
		return group.count(func() (mux.Upstream, error) {
			if group.paused.Load() {
				return nil, p.life.ClosingErr()
			}
			return p.piped(p.dialLocal(ctx, b, q.LastResort))
		})
	})
}

// admit returns the backend that a node asks for, if that node serves the port.
func (t *table) admit(from sup.NodeName, q publishRequest) (*fsm.Backend, error) {
	if !t.listens(q.Listen, from) {
		return nil, &sup.Problem{Code: sup.CodeForbidden, Detail: fmt.Sprintf("node %s does not publish %s", from, q.Listen)}
	}
	b := t.ports[q.Listen].byID[q.Run]
	if b == nil {
		return nil, request.NotRunning(q.Run.Key, "is not running behind "+string(q.Listen))
	}
	return b, nil
}
