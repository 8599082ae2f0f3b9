package httpproxy

import (
	"errors"
	"io"
	"net/http"
	"net/netip"
	"syscall"
	"time"
)

const (
	// StatusClientLeft is recorded, as by nginx, for a client that left before its response began.
	StatusClientLeft = 499
	causeClientLeft  = "the client disconnected"
	// slowResponseThreshold is the wait after which a client that leaves counts as a failure of the route.
	slowResponseThreshold = 3 * time.Second
)

// Outcome is the record of one request.
type Outcome struct {
	Request *http.Request
	Client  netip.Addr
	Route   string // empty if none matches
	Replica string // the last one that was tried, if any
	Status  int
	Bytes   int64 // of the response's body, unless the protocol was switched
	// Latency is the time until the response began, and Duration the time until it ended.
	Latency, Duration time.Duration
	// Failed is set for a status of 500 or more that no operator has asked for, a response that the replica cut, and a
	// client that gave up.
	Failed bool
	// Cause explains why the client did not get a whole response of a replica. Only Detail may quote what
	// the client or the replica has sent.
	Cause, Detail string
}

// fail answers a request for which no replica has sent a response.
func (x *exchange) fail(err error) {
	left := x.Request.Context().Err() != nil
	switch {
	case errors.Is(err, errRulesChanged):
		x.recheck()
		return
	case x.body != nil && x.body.broken.Load():
		x.refuse(http.StatusBadRequest, "the body of the request is incomplete or malformed")
		return
	case errors.Is(err, errUnavailable):
		x.refuse(http.StatusServiceUnavailable, errUnavailable.Error())
		x.Cause = err.Error() // which would show the cluster to the public
	case errors.Is(err, errTimeout):
		x.refuse(http.StatusGatewayTimeout, "the application did not answer in time")
		x.Cause = err.Error()
	default:
		x.refuse(http.StatusBadGateway, "the application did not answer")
		x.Cause, x.Detail = "the replica sent no valid response", err.Error()
		if errors.Is(err, errClosed) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			x.Cause, x.Detail = errClosed.Error(), ""
		}
	}
	if !left {
		return
	}
	x.Status, x.Bytes, x.Failed = StatusClientLeft, 0, x.Latency >= slowResponseThreshold && !x.uploading()
	if !x.Failed {
		x.Cause, x.Detail = causeClientLeft, ""
	} else if !errors.Is(err, errUnavailable) {
		x.Cause, x.Detail = "the client gave up waiting for the replica's response", ""
	}
}

// conclude completes the outcome once the response has ended.
func (x *exchange) conclude() {
	x.Duration = time.Since(x.began)
	switch r := x.response; {
	case r == nil:
	case r.ended.Load():
		x.Cause = "the stream was closed because its replica stops"
		if r.revoked.Load() {
			x.Cause = "the stream was closed because the route no longer admits its client"
		}
	case r.err == nil:
	case x.Request.Context().Err() != nil || x.body != nil && x.body.broken.Load():
		x.Cause = causeClientLeft
	default:
		x.Failed, x.Cause, x.Detail = true, "the replica cut its response short", r.err.Error()
	}
	x.Failed = x.Failed || x.Status >= http.StatusInternalServerError && !x.planned
}
