package httpproxy

import (
	"context"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzip"
)

// exchange is the response to one request. It disconnects a client that stalls, which would otherwise
// occupy a worker of the replica.
type exchange struct {
	http.ResponseWriter
	Outcome
	stop     context.Context
	began    time.Time
	body     *requestBody // nil if the request has none
	response *response    // nil until a replica answers
	ended    sync.Once
	cookie   stickyCookie

	proxy        *Proxy
	route        Route // in the table by which the request was checked
	again        bool  // see recheck
	rechecks     int
	planned      bool   // a status of 500 or more is no failure
	sentPassword bool   // the header Authorization is meant for the node
	session      string // the cookie that the response sets after a login
	gzip         *gzip.Writer
}

// newExchange returns an exchange, and the request to use in it.
func (p *Proxy) newExchange(stop context.Context, w http.ResponseWriter, r *http.Request) (*exchange, *http.Request) {
	x := &exchange{ResponseWriter: w, Outcome: Outcome{Request: r}, stop: stop, began: time.Now(), proxy: p}
	if r.ContentLength != 0 {
		// Otherwise the server closes the body when the response begins. A transport that still reads it
		// then closes its connection, which cuts the response.
		_ = http.NewResponseController(w).EnableFullDuplex() // both protocols support it
		x.body = &requestBody{from: r.Body, x: x}
		r = r.WithContext(r.Context())
		r.Body = x.body
	}
	return x, r
}

// finish ends an exchange and records its outcome.
func (p *Proxy) finish(x *exchange) {
	x.releaseCompressor()
	x.conclude()
	if x.uploading() && x.Request.ProtoMajor == 1 {
		// If the server had to interrupt the transport's read, it would then clear the deadline.
		_ = http.NewResponseController(x.ResponseWriter).SetReadDeadline(time.Unix(1, 0))
		x.body.detach()
	}
	// The server then reads the rest of the body and flushes the response, and resets the deadlines.
	x.end(time.Now().Add(stallTimeout))
	if x.response != nil {
		x.response.forget()
	}
	p.cluster.Record(&x.Outcome)
}

// uploading reports whether a part of the request's body has not been read.
func (x *exchange) uploading() bool { return x.body != nil && !x.body.complete.Load() }

// end sets the deadline for all further I/O of the request. Only its first call counts.
func (x *exchange) end(deadline time.Time) {
	x.ended.Do(func() {
		c := http.NewResponseController(x.ResponseWriter)
		_, _ = c.SetReadDeadline(deadline), c.SetWriteDeadline(deadline) // they fail if the connection is closed
	})
}

func (x *exchange) watch() *time.Timer {
	return time.AfterFunc(stallTimeout, func() { x.end(time.Unix(1, 0)) })
}

func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

func (x *exchange) WriteHeader(status int) {
	if status == http.StatusContinue {
		return // the server sends its own when the body is first read
	}
	if status < http.StatusOK && !x.Request.ProtoAtLeast(1, 1) {
		return // the client would take it for the final response (RFC 9110, section 15.2)
	}
	if status >= http.StatusOK {
		x.Status, x.Latency = status, time.Since(x.began)
		x.editHeaders(x.Header())
		if x.route.Compress && x.response != nil {
			x.beginCompression(status)
		}
		// In full duplex, the server cannot reuse a connection whose request is answered before its end.
		if x.stop.Err() != nil || x.uploading() && x.Request.ProtoMajor == 1 {
			x.Header().Set("Connection", "close") // HTTP/2 sends GOAWAY instead
		}
		if x.Header()["Content-Type"] == nil {
			x.Header()["Content-Type"] = nil // or the server would guess one
		}
	}
	x.ResponseWriter.WriteHeader(status)
}

func (x *exchange) Write(b []byte) (int, error) {
	if x.Status == 0 {
		x.WriteHeader(http.StatusOK)
	}
	if x.gzip != nil {
		return x.gzip.Write(b)
	}
	return wire{x}.Write(b)
}

// wire takes the body of a response as the client gets it.
type wire struct{ *exchange }

func (x wire) Write(b []byte) (int, error) {
	defer x.watch().Stop()
	n, err := x.ResponseWriter.Write(b)
	x.Bytes += int64(n)
	if err != nil && x.Cause == "" {
		x.Cause = causeClientLeft
	}
	return n, err
}

func (x *exchange) FlushError() error {
	if x.gzip != nil {
		if err := x.gzip.Flush(); err != nil {
			return err
		}
	}
	defer x.watch().Stop()
	return http.NewResponseController(x.ResponseWriter).Flush()
}

// requestBody is read by the transport, in a goroutine that may outlive the exchange.
type requestBody struct {
	x                *exchange
	complete, broken atomic.Bool

	mu   sync.Mutex // held during a read
	from io.Reader  // nil once the server has the body back
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.complete.Load():
		return 0, io.EOF
	case b.from == nil:
		return 0, http.ErrBodyReadAfterClose
	}
	defer b.x.watch().Stop()
	n, err := b.from.Read(p)
	b.complete.Store(err == io.EOF)
	b.broken.Store(err != nil && err != io.EOF)
	return n, err
}

// Close leaves the body to the server, because closing it waits for the client to send the rest.
func (*requestBody) Close() error { return nil }

// detach waits for the current read, and fails all later ones.
func (b *requestBody) detach() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.from = nil
}
