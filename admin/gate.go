package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// answerTimeout bounds how long a client may take to read a response.
const answerTimeout = 30 * time.Second

// gate is the middleware in front of every route: concurrency limit, origin check, authorization
// and body validation.
type gate struct {
	node   adapter
	mux    *http.ServeMux
	origin *http.CrossOriginProtection
	slots  chan struct{} // semaphore for requests in progress
	tokens *Tokens
	audit  audit
	routes map[string]route // by the mux's pattern

	insecure bool     // see Options
	guests   []uint32 // further users whom a node without tokens admits

	authority auth.Authority // nil if the backend has none

	load memoryBudget

	metrics *metrics
}

func (g *gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	r = g.restoreSlashes(r)
	pattern := g.pattern(r)
	out := &answer{ResponseWriter: w, node: g.node, audit: func(int) {}}
	defer func() { g.metrics.answered(pattern, out, time.Since(began)) }()
	if !g.enter(r) {
		writeProblem(out, &sup.Problem{Code: sup.CodeBusy, Bound: int64(cap(g.slots)),
			Detail: fmt.Sprintf("this node is already serving %d requests", cap(g.slots))})
		return
	}
	defer g.leave(r)
	g.metrics.inFlight.Inc()
	defer g.metrics.inFlight.Dec()
	out.begin()
	defer out.end()
	if p := g.checkOrigin(r); p != nil {
		g.audit.refused(r, nil, p, began)
		writeProblem(out, p)
		return
	}
	r, badTimeout := withTimeout(r) // authorization may wait for a leader too
	who, recheck, p := g.authorize(r, pattern)
	if p != nil {
		g.audit.refused(r, who, p, began)
		writeProblem(out, p)
		return
	}
	r, p = g.forwarded(r, pattern)
	if p != nil {
		writeProblem(out, p)
		return
	}
	r, out.recheck = r.WithContext(context.WithValue(r.Context(), recheckKey{}, recheck)), recheck
	r, out.audit = g.audit.begin(admitted(r, who), who, g.routes[pattern])
	defer out.audit(http.StatusOK) // if the handler wrote nothing
	if pattern == "" {
		g.refuse(out, r)
		return
	}
	if to, ok := g.routes[pattern]; ok {
		held := &reservation{of: &g.load}
		defer held.release()
		p := cmp.Or(g.admit(out, r, to, held), badTimeout)
		if p == nil {
			p = g.checkLock(r, pattern)
		}
		if p != nil {
			writeProblem(out, p)
			return
		}
		r = withOwnKeys(r)
		r = r.WithContext(context.WithValue(r.Context(), reservationKey{}, held))
		if to.keyed {
			r = r.WithContext(context.WithValue(r.Context(), killListKey{}, &out.kills))
		}
	}
	g.mux.ServeHTTP(out, r)
}

// admit validates the parameters and buffers the body, if the operation takes one.
func (g *gate) admit(w http.ResponseWriter, r *http.Request, to route, held *reservation) *sup.Problem {
	if to.streamed {
		return to.check(r)
	}
	if to.raw {
		if p := readOctets(w, r, held); p != nil {
			return p
		}
		return to.check(r)
	}
	if to.schema == nil {
		if p := to.check(r); p != nil {
			return p
		}
		return unread(w, r)
	}
	body, p := readBody(w, r, held)
	if p == nil {
		p = to.check(r)
	}
	if p == nil {
		p = to.checkBody(r.Context(), body, held)
	}
	return p
}

// pattern returns the mux pattern for a request, or "". Unclean paths match nothing: the mux would
// redirect DELETE …/children/.. to the supervisor and stop it.
func (g *gate) pattern(r *http.Request) string {
	asked := r.URL.EscapedPath()
	if clean := path.Clean(asked); clean != asked && clean+"/" != asked {
		return ""
	}
	_, pattern := g.mux.Handler(r)
	return pattern
}

// enter takes a slot. Health probes are exempt, so that a busy node does not look dead.
func (g *gate) enter(r *http.Request) bool {
	if probe(r) {
		return true
	}
	select {
	case g.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

func (g *gate) leave(r *http.Request) {
	if !probe(r) {
		<-g.slots
	}
}

func probe(r *http.Request) bool { return r.URL.Path == "/healthz" || r.URL.Path == "/readyz" }

// forwarded attaches the client's identity for forwarded requests, and lets the leader authorize
// it if this node has no tokens.
func (g *gate) forwarded(r *http.Request, pattern string) (*http.Request, *sup.Problem) {
	to, ok := g.routes[pattern]
	if !ok || onSocket(r) {
		return r, nil
	}
	r = r.WithContext(rpc.ForClient(r.Context(), rpc.Client{Token: bearerOf(r), Role: to.role}))
	if to.own {
		return r, nil
	}
	var p *sup.Problem
	if err := g.node.Permit(r.Context()); err != nil && !errors.As(err, &p) {
		p = &sup.Problem{Code: sup.CodeNoLeader, Detail: err.Error()}
	}
	return r, p
}

// bearerOf returns the request's bearer token, or "".
func bearerOf(r *http.Request) string {
	scheme, text, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(text)
}

// onSocket reports whether a request arrived on the Unix socket, whose permissions control access.
func onSocket(r *http.Request) bool {
	_, is := r.Context().Value(http.LocalAddrContextKey).(*net.UnixAddr)
	return is
}

// checkOrigin blocks cross-site requests and DNS rebinding on a node without tokens. With tokens,
// any host name or proxy is allowed.
func (g *gate) checkOrigin(r *http.Request) *sup.Problem {
	if g.requiresTokens() || onSocket(r) {
		return nil
	}
	if err := g.origin.Check(r); err != nil {
		return &sup.Problem{Code: sup.CodeForbidden, Detail: err.Error()}
	}
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if !ok || !textutil.IsLoopback(local.String()) && !fromBrowser(r) || ownName(r.Host) {
		return nil
	}
	return &sup.Problem{Code: sup.CodeForbidden,
		Detail: fmt.Sprintf("host name %q is not allowed without tokens; use the IP address or localhost", r.Host)}
}

// fromBrowser reports whether a request has headers that only browsers send.
func fromBrowser(r *http.Request) bool {
	for _, name := range []string{"Origin", "Referer", "Sec-Fetch-Site"} {
		if r.Header.Get(name) != "" {
			return true
		}
	}
	return strings.HasPrefix(r.UserAgent(), "Mozilla/")
}

// ownName reports whether host is safe from DNS rebinding: an IP address or this host's name.
func ownName(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil || host == "" ||
		host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return true
	}
	own, err := os.Hostname()
	return err == nil && strings.EqualFold(host, own)
}

// refuse responds with 404 or 405 to a request that matches no route.
func (g *gate) refuse(w http.ResponseWriter, r *http.Request) {
	answer := &statusOnly{header: http.Header{}}
	g.mux.ServeHTTP(answer, r)
	if answer.status == http.StatusMethodNotAllowed {
		allow := answer.header.Get("Allow")
		w.Header().Set("Allow", allow)
		writeProblem(w, &sup.Problem{
			Code: codeMethodNotAllowed, Detail: fmt.Sprintf("%s supports %s, not %s", r.URL.Path, allow, r.Method),
		})
		return
	}
	writeProblem(w, &sup.Problem{Code: codeNotFound, Detail: fmt.Sprintf("unknown path %s; see /openapi.json", r.URL.Path)})
}

// statusOnly keeps a response's status and header and drops its body.
type statusOnly struct {
	header http.Header
	status int
}

func (s *statusOnly) Header() http.Header         { return s.header }
func (s *statusOnly) Write(b []byte) (int, error) { return len(b), nil }
func (s *statusOnly) WriteHeader(status int)      { s.status = status }

// answer wraps a ResponseWriter to add the leader header and a write deadline.
type answer struct {
	http.ResponseWriter
	node    adapter
	audit   func(status int)
	recheck func() *sup.Problem // nil until the request is authorized
	kills   killList
	begun   bool
	code    int // 0 until a response is written
}

func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// begin clears the write deadline left by the connection's previous response.
func (a *answer) begin() {
	_ = http.NewResponseController(a.ResponseWriter).SetWriteDeadline(time.Time{})
}

// end renews the write deadline for the last chunk, which net/http writes after the handler. A stream may have
// been idle for longer than the deadline of its last write.
func (a *answer) end() {
	if a.code != http.StatusSwitchingProtocols {
		_ = http.NewResponseController(a.ResponseWriter).SetWriteDeadline(time.Now().Add(answerTimeout))
	}
}

func (a *answer) WriteHeader(status int) {
	if !a.begun {
		a.begun, a.code = true, status
		a.audit(status)
		a.kills.addTo(a.Header())
		if leader := a.node.otherLeader(); leader != "" {
			a.Header().Set("X-Supnode-Leader", string(leader))
		}
		_ = http.NewResponseController(a.ResponseWriter).SetWriteDeadline(time.Now().Add(answerTimeout))
	}
	a.ResponseWriter.WriteHeader(status)
}

// Hijack implements http.Hijacker for protocol upgrades.
func (a *answer) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	a.begun, a.code = true, http.StatusSwitchingProtocols
	a.audit(a.code)
	return http.NewResponseController(a.ResponseWriter).Hijack()
}

func (a *answer) Write(b []byte) (int, error) {
	if !a.begun {
		a.WriteHeader(http.StatusOK)
	}
	if a.recheck != nil && a.Header().Get("Content-Type") == octets { // a download ends with its token
		if p := a.recheck(); p != nil {
			return 0, p
		}
	}
	return a.ResponseWriter.Write(b)
}
