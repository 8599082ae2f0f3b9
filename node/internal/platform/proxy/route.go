package proxy

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/node/internal/platform/certs"
	"github.com/supnode/supnode/node/internal/platform/httpproxy"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// KindWeb is the kind of the two listeners that all routes share.
	KindWeb Kind = "web"
	// kindRoute has no socket. Its account limits and counts the requests of one route.
	kindRoute Kind = "route"
)

// The listeners of routes.
var (
	HTTPListener  = Listener{Kind: KindWeb, Name: "http"}
	HTTPSListener = Listener{Kind: KindWeb, Name: "https"}
)

// RouteConfig is what the proxy needs for routes, besides Services.
type RouteConfig struct {
	Certificates map[string][]byte    // PEM, by host
	Passwords    map[string]Passwords // by secret
	Thumbprint   string
	RouteSettings
}

// RouteSettings come from the node's config file. See httpproxy.Table for most of them.
type RouteSettings struct {
	HTTPPort, HTTPSPort, PublicPort int
	Trusted, Balancers              []netip.Prefix
	NoLog, LogQueries               bool
}

// routeTable is the part of a table that concerns routes.
type routeTable struct {
	web    httpproxy.Table // only the routes that this node serves
	routes map[string]routePool
}

type routePool struct {
	*fsm.Route
	pool *pool
}

// routeReplica identifies the connections that requests may share.
type routeReplica struct {
	route string
	backendID
	port int
}

func newRouteTable(c *Config, account func(Listener) *account) routeTable {
	size := len(c.Services.Routes) + len(c.Services.Stopped)
	t := routeTable{routes: make(map[string]routePool, size), web: httpproxy.Table{
		Hosts: make(map[string]*httpproxy.Host, size), Routes: make(map[string]httpproxy.Route, size),
		Thumbprint: c.Routes.Thumbprint, Trusted: c.Routes.Trusted, Balancers: c.Routes.Balancers,
		HTTPPort: c.Routes.HTTPPort, HTTPSPort: c.Routes.HTTPSPort, PublicPort: c.Routes.PublicPort}}
	for i := range c.Services.Routes {
		t.add(c, &c.Services.Routes[i], false, account)
	}
	for i := range c.Services.Stopped {
		t.add(c, &c.Services.Stopped[i], true, account)
	}
	return t
}

func (t *routeTable) add(c *Config, r *fsm.Route, stopped bool, account func(Listener) *account) {
	name, guard := r.Name(), newGuard(c, r)
	p := newPool(r.Replicas(), streamRequest{Route: name, Rules: guard.Rules}, account(Listener{Kind: kindRoute, Name: name}))
	p.sticky = newStickiness(r)
	t.routes[name] = routePool{r, p}
	if !r.ServedBy(c.Node) {
		return
	}
	served := httpproxy.Route{
		ResponseTimeout: time.Duration(r.ResponseTimeout), Draining: r.Draining,
		Guard: guard, Stopped: stopped, Compress: r.Compress, Headers: httpproxy.NewHeaders(r.Headers),
	}
	if p.sticky != nil {
		served.Cookie, served.CookiePath = p.sticky.cookieName(), r.Path
	}
	t.web.Routes[name] = served
	host := t.web.Hosts[r.Host]
	if host == nil {
		host = &httpproxy.Host{TLS: r.Secret != "", ACME: r.UsesACME(), Certificate: certs.Lazy(c.Routes.Certificates[r.Host])}
		t.web.Hosts[r.Host] = host
	}
	host.Paths = append(host.Paths, r.Path)
	if r.Redirect != "" {
		if host.Redirects == nil {
			host.Redirects = map[string]string{}
		}
		host.Redirects[r.Path] = r.Redirect
	}
	if guard.Passwords != nil && !slices.Contains(host.Passwords, guard.Passwords) {
		host.Passwords = append(host.Passwords, guard.Passwords)
	}
}

// servesReplica reports whether this node sends requests to a routeReplica.
func (t *table) servesReplica(id any) bool {
	replica, _ := id.(routeReplica)
	r, ok := t.routes[replica.route]
	if !ok || !r.ServedBy(t.Node) {
		return false
	}
	b := r.pool.backend(replica.backendID)
	return b != nil && b.Port == replica.port
}

// admitRoute returns the backend that a node asks for, if that node serves the route and knows its rules.
func (t *table) admitRoute(from sup.NodeName, q streamRequest) (*pool, *fsm.Backend, error) {
	r, ok := t.routes[q.Route]
	if !ok || !r.ServedBy(from) {
		return nil, nil, &sup.Problem{Code: sup.CodeForbidden, Detail: "node " + string(from) + " does not serve " + q.Route}
	}
	if !r.accepts(q) {
		return nil, nil, &sup.Problem{
			Code: sup.CodeForbidden, Detail: "nodes " + string(from) + " and " + string(t.Node) + " have different rules for " + q.Route,
		}
	}
	b := r.pool.backend(q.Run)
	if b == nil || b.Node != t.Node {
		return nil, nil, request.NotRunning(q.Run.Key, "is not running behind "+q.Route)
	}
	if q.WebSocket {
		return r.pool.forWebSocket(), b, nil
	}
	return r.pool, b, nil
}

// router implements httpproxy.Cluster.
type router struct {
	*server
	proxy    *httpproxy.Proxy
	clients  atomic.Int64
	full     atomic.Bool // a client has found no room since the last report
	recorder recorder
	streams  routeStreams
}

func newRouter(s *server) *router {
	r := &router{server: s, streams: routeStreams{open: map[*routeStream]bool{}}}
	r.proxy = httpproxy.New(r)
	return r
}

// serve serves HTTPListener or HTTPSListener.
func (r *router) serve(l *listener) {
	a := l.account
	r.proxy.Serve(r.ctx, l.stop, httpproxy.Listener{Socket: l.socket, TLS: l.Listener == HTTPSListener,
		Volume: &a.volume, Settled: l.settled,
		Admit: func() func() {
			// A client's request takes another slot, and published ports need some too.
			if r.clients.Load() >= int64(min(maxShared, r.table.Load().Files/4)/2) {
				r.full.Store(true)
				return nil
			}
			release := a.slots.Take()
			if release == nil {
				return nil
			}
			count := func(n int64) {
				r.clients.Add(n)
				r.open.Add(n)
				a.open.Add(n)
			}
			a.connections.Add(1)
			count(1)
			return func() {
				count(-1)
				release()
			}
		}})
}

func (r *router) Table() *httpproxy.Table { return &r.table.Load().web }

func (r *router) Begin(route string) func() {
	p := r.table.Load().routes[route].pool
	if p == nil { // the route was just removed
		return nil
	}
	p.account.connections.Add(1)
	release := p.account.slots.Take()
	if release == nil {
		return nil
	}
	done := r.traffic.Request()
	return func() {
		done()
		release()
	}
}

func (r *router) Try(ctx context.Context, deadline time.Time, route, cookie string, attempt func(httpproxy.Replica) error) error {
	return r.tryReplicas(ctx, deadline, func(t *table) *pool {
		return t.routes[route].pool
	}, cookie, func(p *pool, b *fsm.Backend, lastResort bool) error {
		dial := func(ctx context.Context) (net.Conn, error) {
			via := p
			if httpproxy.DialsWebSocket(ctx) {
				via = p.forWebSocket()
			}
			conn, err := r.dial(ctx, via, b, lastResort)
			if err == nil && b.Node != r.table.Load().Node {
				conn = remoteConn{conn}
			}
			return conn, err
		}
		id := routeReplica{route, idOf(b), b.Port}
		return attempt(httpproxy.Replica{
			ID: id, Name: b.Key.String(), Dial: dial, Cookie: p.sticky.cookieFor(b, cookie), Rules: p.request.Rules,
		})
	})
}

// closeTimeout is how long a replica on another node has to close its end of a connection.
const closeTimeout = time.Second

// remoteConn is a stream that can be closed like a socket: an idle replica sees an orderly close, and
// one that goes on sending sees a reset.
type remoteConn struct{ net.Conn }

func (c remoteConn) Close() error {
	_ = c.SetDeadline(time.Unix(1, 0)) // it cannot fail
	time.AfterFunc(closeTimeout, func() { mux.Reset(c.Conn) })
	return c.Conn.(interface{ CloseWrite() error }).CloseWrite()
}
