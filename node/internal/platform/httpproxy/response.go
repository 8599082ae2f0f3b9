package httpproxy

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/stream/mux"
)

// response is the body that a replica sends.
type response struct {
	io.ReadCloser
	err error // of a read, other than io.EOF

	// These are set for a stream.
	exchange  *exchange
	replica   any
	conn      net.Conn
	webSocket bool
	ended     atomic.Bool // by the proxy
	retired   bool        // guarded by the proxy's lock
	revoked   atomic.Bool // the rules of its route have ended it
}

// isStream reports whether a response has no end for which a stop could wait. The events that answer a POST,
// such as generated text, do have one, and their client could not resume them.
func isStream(res *http.Response) bool {
	kind, _, _ := strings.Cut(res.Header.Get("Content-Type"), ";")
	return res.StatusCode == http.StatusSwitchingProtocols || res.Request.Method == http.MethodGet && res.ContentLength < 0 &&
		(strings.EqualFold(kind, "text/event-stream") || strings.EqualFold(kind, "multipart/x-mixed-replace"))
}

// follow observes the response to an attempt, and has Retain end it if it is a stream.
func (b balancer) follow(res *http.Response, a *attempt) {
	r := &response{ReadCloser: res.Body}
	b.x.response = r
	if res.StatusCode == http.StatusSwitchingProtocols {
		b.x.Status, b.x.Latency = res.StatusCode, time.Since(b.x.began)
		b.x.editHeaders(res.Header) // no call of WriteHeader follows
	} else {
		res.Body = r
	}
	if !isStream(res) {
		return
	}
	r.exchange, r.replica, r.conn, r.webSocket = b.x, a.replica.ID, a.conn, a.webSocket
	b.mu.Lock()
	b.streams[r] = true
	end := b.review(r)
	b.mu.Unlock()
	if end != nil {
		end()
	}
}

// review returns the function that ends a stream if the current table requires that, or nil. It needs the lock.
func (p *Proxy) review(r *response) (end func()) {
	switch {
	case p.isRevoked(r.exchange):
		r.revoked.Store(true)
		delete(p.streams, r)
		return r.end
	case !r.retired && !p.keep(r.replica):
		r.retired = true
		return r.retire
	}
	return nil
}

// webSocketLinger is how long a WebSocket outlasts its replica's place in a route. A stopping replica or its
// node closes it sooner, but neither does if only the route was removed.
const webSocketLinger = mux.RequestDrain + mux.WebSocketDrain

// retire ends a stream whose replica has left the route.
func (r *response) retire() {
	if r.webSocket {
		time.AfterFunc(webSocketLinger, r.end)
		return
	}
	r.end()
}

// end makes a stream's client reconnect, and thereby reach another replica.
func (r *response) end() {
	r.ended.Store(true)
	r.conn.Close()
}

// forget removes a stream from its proxy.
func (r *response) forget() {
	if r.exchange != nil {
		p := r.exchange.proxy
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.streams, r)
	}
}

func (r *response) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	switch {
	case err == nil:
	case err == io.EOF || r.ended.Load():
		r.forget() // another request may get the connection
		return n, io.EOF
	default:
		r.err = err
	}
	return n, err
}
