package proxy

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/platform/httpproxy"
	sup "github.com/supnode/supnode/supervisor"
)

// The node that accepts a request checks it. It may have missed a change of the rules, so each stream to another node
// names the rules that its requests have passed, and the replica's node compares them with its own.

// Passwords is a version of the secret that a route's password names.
type Passwords struct {
	Version int64 // as in fsm.Services.Secrets
	*httpproxy.Passwords
}

func newGuard(c *Config, r *fsm.Route) httpproxy.Guard {
	if r.Guard == nil {
		return httpproxy.Guard{}
	}
	g := httpproxy.Guard{Rules: view.GuardDigest(&c.Services, r), NeedsPassword: r.Guard.Password != ""}
	if len(r.Guard.Allow) > 0 {
		g.Allow = append([]netip.Prefix{}, r.Guard.Allow.Prefixes()...) // never nil, which would admit all
	}
	if m := r.Guard.Maintenance; m != nil {
		g.Maintenance = &httpproxy.Maintenance{Message: m.Message, Allow: m.Allow.Prefixes()}
	}
	if held := c.Routes.Passwords[r.Guard.Password]; held.Version == c.Services.Secrets[r.Guard.Password] {
		g.Passwords = held.Passwords
	}
	return g
}

// accepts reports whether a stream's requests have passed the rules of the route.
func (r routePool) accepts(q streamRequest) bool {
	return r.pool.request.Rules == "" || r.pool.request.Rules == q.Rules
}

// routeStream is a connection on which another node sends the requests of a route.
type routeStream struct {
	from    sup.NodeName
	request streamRequest
	close   context.CancelFunc
}

// mustClose reports whether an open stream could carry requests that the table's rules would refuse. A live node learns
// those rules too, and then sends no more requests on it, so its uploads and its admitted WebSockets may go on.
func (t *table) mustClose(s *routeStream) bool {
	r, exists := t.routes[s.request.Route]
	switch {
	case exists && r.accepts(s.request):
		return false
	case exists && r.IsProtected() && s.request.Rules == "":
		return true
	}
	return !slices.ContainsFunc(t.Services.Nodes, func(n fsm.ServiceNode) bool { return n.Name == s.from && n.Live })
}

// routeStreams holds the open streams of routes.
type routeStreams struct {
	mu   sync.Mutex
	open map[*routeStream]bool
}

// watchStream returns a context that ends when a stream must be closed. The caller must call forget.
func (s *server) watchStream(ctx context.Context, from sup.NodeName, q streamRequest) (_ context.Context, forget func()) {
	if q.Route == "" {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	stream, all := &routeStream{from, q, cancel}, &s.router.streams
	all.mu.Lock()
	defer all.mu.Unlock()
	all.open[stream] = true
	if s.table.Load().mustClose(stream) { // the table may have changed during the dial
		cancel()
	}
	return ctx, func() {
		cancel()
		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.open, stream)
	}
}

// closeUnchecked closes the streams that a new table no longer permits.
func (all *routeStreams) closeUnchecked(t *table) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for stream := range all.open {
		if t.mustClose(stream) {
			stream.close()
		}
	}
}
