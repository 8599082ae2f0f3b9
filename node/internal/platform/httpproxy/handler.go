package httpproxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Table lists the hosts that a node serves. It is immutable.
type Table struct {
	Hosts      map[string]*Host
	Thumbprint string // of the ACME account
	Routes     map[string]Route
	// The ports on which the node listens, and the one at which clients reach HTTPS, if that is configured.
	HTTPPort, HTTPSPort, PublicPort int
	Trusted                         []netip.Prefix // clients whose X-Forwarded-* headers are kept
	Balancers                       []netip.Prefix // clients that begin with a header of the PROXY protocol
}

// Route is what a Proxy needs to know about a route, besides its replicas.
type Route struct {
	ResponseTimeout    time.Duration // 0 is no limit
	Draining           bool          // a replica is finishing its requests before it stops
	Cookie, CookiePath string        // the name and the scope of the cookie, if the route is sticky

	Guard    Guard
	Stopped  bool // its app is stopped
	Compress bool
	Headers  http.Header // see NewHeaders
}

// publicPort returns the port at which a client of HTTP reaches HTTPS. If the client used port 80 and the
// node listens on another, a balancer translates the ports, presumably both.
func (t *Table) publicPort(r *http.Request) int {
	_, port, _ := net.SplitHostPort(r.Host)
	if cmp.Or(port, "80") == "80" && t.HTTPPort != 80 {
		return cmp.Or(t.PublicPort, 443)
	}
	return cmp.Or(t.PublicPort, t.HTTPSPort)
}

// Host is a host name with routes.
type Host struct {
	Paths       []string
	TLS, ACME   bool
	Certificate func() *tls.Certificate // returns nil until there is one
	Redirects   map[string]string       // by path, the host to which requests are redirected, if any
	Passwords   []*Passwords            // of all its routes
}

// wildcardLabel is the part of a host name that a wildcard stands for.
var wildcardLabel = regexp.MustCompile(`^[a-z0-9_-]{1,63}\.`)

// find returns the entry for a canonical host name, or else for its wildcard, and the key of that entry.
func (t *Table) find(name string) (key string, h *Host) {
	if h = t.Hosts[name]; h != nil {
		return name, h
	}
	key = wildcardLabel.ReplaceAllLiteralString(name, "*.")
	return key, t.Hosts[key]
}

// match returns the longest path of whole segments that is a prefix of a request's, or "".
func (h *Host) match(requested string) (best string) {
	requested = path.Clean("/" + requested)
	for _, p := range h.Paths {
		if rest, ok := strings.CutPrefix(requested, p); ok && (p == "/" || rest == "" || rest[0] == '/') && len(p) > len(best) {
			best = p
		}
	}
	return best
}

// Cluster connects a Proxy to the routes. A route is named by its host and path.
type Cluster interface {
	Table() *Table
	// Begin admits a request, or returns nil if there is no room.
	Begin(route string) (end func())
	// Record receives the outcome of every request. It must not block or keep the outcome.
	Record(*Outcome)
	// Try offers replicas in turn until attempt returns nil, ctx is done or the deadline has passed. cookie is the value
	// that the client has sent for a sticky route, or "".
	Try(ctx context.Context, deadline time.Time, route, cookie string, attempt func(Replica) error) error
}

// Replica is an incarnation of a command.
type Replica struct {
	ID   any // comparable
	Name string
	Dial func(context.Context) (net.Conn, error)
	// Cookie is the value that brings the client back to this replica, if the route is sticky.
	Cookie string
	// Rules is Guard.Rules in the table that lists the replica. Dial vouches that its requests have passed them.
	Rules string
}

// Proxy serves the routes of a Cluster on any number of listeners.
type Proxy struct {
	cluster Cluster
	waiting atomic.Int64 // requests without a response from a replica

	idle        idleClients
	logins      *logins
	compressing chan struct{} // one element for each response that is being compressed

	mu         sync.Mutex
	pools      map[any]*pool     // by Replica.ID
	laterRules map[string]string // see Supersede
	streams    map[*response]bool
	keep       func(id any) bool // from the last call of Retain
}

// New returns a Proxy.
func New(c Cluster) *Proxy {
	return &Proxy{
		cluster: c, pools: map[any]*pool{}, streams: map[*response]bool{}, keep: func(any) bool { return true },
		logins: newLogins(), compressing: make(chan struct{}, maxCompressors),
	}
}

// quiet discards the messages of net/http, most of which any client can provoke.
var quiet = log.New(io.Discard, "", 0)

var tokenSyntax = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// maxToken bounds the token of a challenge.
const maxToken = 256

func challengeToken(path string) (token string, ok bool) {
	token, ok = strings.CutPrefix(path, "/.well-known/acme-challenge/")
	return token, ok && len(token) <= maxToken && tokenSyntax.MatchString(token)
}

// parentSegment finds a .. segment. Applications disagree on its meaning, so it could lead out of the
// path of a route. Servlet containers ignore what follows a semicolon.
var parentSegment = regexp.MustCompile(`/\.\.($|[/;])`)

// unescapedInPath finds the bytes that clients send as they are, although a path should have them escaped.
var unescapedInPath = regexp.MustCompile(`[^\w.~!$&'()*+,;=:@\[\]%/-]`)

// keepEscapes makes a URL keep the escapes of its client. With one unescaped byte, package url would encode
// the decoded path again, and so turn %2F into a slash.
func keepEscapes(u *url.URL) {
	u.RawPath = unescapedInPath.ReplaceAllStringFunc(u.RawPath, url.PathEscape)
}

func canonicalHost(host string) string {
	if strings.Contains(host, ":") { // or each request would allocate an error
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

func (p *Proxy) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if _, h := p.cluster.Table().find(canonicalHost(hello.ServerName)); h != nil {
		return h.Certificate(), nil
	}
	return nil, nil // the client gets the alert unrecognized_name
}

func (p *Proxy) serveHTTP(w *exchange, r *http.Request) {
	t, name := p.cluster.Table(), canonicalHost(r.Host)
	client, trusted := t.clientOf(r)
	w.Client, w.Route, w.route, w.sentPassword, w.session = client, "", Route{}, false, "" // an earlier check has set them
	if r.URL.RawPath != "" {
		keepEscapes(r.URL)
	}
	key, host := t.find(name)
	if host == nil || r.TLS != nil && !host.TLS {
		w.refuse(http.StatusNotFound, "no route has this host name")
		return
	}
	if token, ok := challengeToken(r.URL.Path); ok && host.ACME && t.Thumbprint != "" {
		w.Header().Set("Content-Type", "text/plain")
		fmt.Fprint(w, token, ".", t.Thumbprint)
		return
	}
	secure := r.TLS != nil || trusted && r.Header.Get("X-Forwarded-Proto") == "https"
	prefix := host.match(r.URL.Path)
	if prefix != "" {
		w.Route = key + prefix
		w.route = t.Routes[w.Route]
	}
	switch {
	case prefix == "" || r.Method == http.MethodConnect || r.URL.Opaque != "":
		w.refuse(http.StatusNotFound, "no route has this path")
	case (prefix != "/" || len(host.Paths) > 1) && parentSegment.MatchString(r.URL.Path):
		w.refuse(http.StatusBadRequest, "the path has a .. segment")
	case host.Redirects[prefix] != "" && (secure || !host.TLS):
		redirectToHost(w, r, host.Redirects[prefix], secure)
	case secure || !host.TLS:
		if p.admit(w, r, secure) {
			w.sentPassword = w.sentPassword || host.repeatsLogin(r, w.began)
			w.cookie = readCookie(r, w.route, secure)
			p.forward(w, r, trusted)
		}
	case host.Certificate() == nil:
		w.refuse(http.StatusServiceUnavailable, "this host has no certificate yet")
	default:
		if port := t.publicPort(r); port != 443 {
			name += ":" + strconv.Itoa(port)
		}
		http.Redirect(w, r, "https://"+name+"/"+strings.TrimPrefix(r.URL.RequestURI(), "/"), http.StatusPermanentRedirect)
	}
}

// redirectToHost keeps the scheme and the port, which are those that the client used.
func redirectToHost(w http.ResponseWriter, r *http.Request, host string, secure bool) {
	if _, text, err := net.SplitHostPort(r.Host); err == nil {
		if port, err := strconv.ParseUint(text, 10, 16); err == nil {
			host = fmt.Sprint(host, ":", port)
		}
	}
	scheme := "http://"
	if secure {
		scheme = "https://"
	}
	http.Redirect(w, r, scheme+host+"/"+strings.TrimPrefix(r.URL.RequestURI(), "/"), http.StatusPermanentRedirect)
}

func (p *Proxy) forward(x *exchange, r *http.Request, trusted bool) {
	end := p.cluster.Begin(x.Route)
	if end == nil {
		x.refuse(http.StatusServiceUnavailable, "too many requests are in progress")
		return
	}
	defer end()
	(&httputil.ReverseProxy{
		Rewrite: func(pr *httputil.ProxyRequest) {
			rewrite(pr, trusted)
			removeSessions(pr.Out.Header)
			if x.sentPassword {
				delete(pr.Out.Header, "Authorization")
			}
		},
		Transport: balancer{p, x}, BufferPool: buffers{}, ErrorLog: quiet,
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) { x.fail(err) },
	}).ServeHTTP(x, r)
	x.completeCompression()
}

func contains(prefixes []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(addr.Unmap()) })
}

// clientOf returns the nearest sender of a request that is not a trusted proxy, and whether the peer is one.
func (t *Table) clientOf(r *http.Request) (client netip.Addr, trusted bool) {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	client = peer.Addr().WithZone("") // no range contains an address with a zone
	if !contains(t.Trusted, client) {
		return client, false
	}
	for _, hop := range slices.Backward(strings.Split(strings.Join(r.Header["X-Forwarded-For"], ","), ",")) {
		addr, err := parseHop(strings.TrimSpace(hop))
		if err != nil || !contains(t.Trusted, client) {
			break
		}
		client = addr.WithZone("") // a zone can be any text
	}
	return client, true
}

// parseHop also accepts the port that some balancers add. The request would otherwise seem to be the balancer's own.
func parseHop(hop string) (netip.Addr, error) {
	addr, err := netip.ParseAddr(hop)
	if err == nil {
		return addr, nil
	}
	withPort, err := netip.ParseAddrPort(hop)
	return withPort.Addr(), err
}

// rewrite keeps the request as it is, apart from the headers that describe the client.
func rewrite(r *httputil.ProxyRequest, trusted bool) {
	r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.RawQuery = "http", "replica", r.In.URL.RawQuery
	if trusted {
		r.Out.Header["X-Forwarded-For"] = r.In.Header["X-Forwarded-For"]
		r.SetXForwarded()
		for _, name := range []string{"Forwarded", "X-Forwarded-Host", "X-Forwarded-Proto"} {
			if values := r.In.Header[name]; values != nil {
				r.Out.Header[name] = values
			}
		}
		return
	}
	for name := range r.Out.Header {
		// CGI and WSGI do not tell _ from -.
		if plain := strings.ToLower(strings.ReplaceAll(name, "_", "-")); strings.HasPrefix(plain, "x-forwarded-") || plain == "x-real-ip" {
			delete(r.Out.Header, name)
		}
	}
	r.SetXForwarded()
}

type buffer [32 << 10]byte

var bufferPool = sync.Pool{New: func() any { return new(buffer) }}

type buffers struct{}

func (buffers) Get() []byte  { return bufferPool.Get().(*buffer)[:] }
func (buffers) Put(b []byte) { bufferPool.Put((*buffer)(b)) }
