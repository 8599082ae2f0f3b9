//go:build linux

package guardian

import (
	"context"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
)

// maxDrain is the longest that open connections delay a stop signal, unless they carry requests.
const maxDrain = time.Second

// drainState counts the connections that delay a command's stop signal. Runner.mu guards it.
//
// conns does not grow once a stop has been requested. The deadlines are 0 until then, and a repeated
// request can only bring them forward.
type drainState struct {
	conns      int           // open connections from Dial
	requests   int           // the part of conns that belongs to routes
	connsBy    agent.Instant // until when any connection delays the signal
	requestsBy agent.Instant // until when requests do
}

// begin sets the deadlines for the first request to stop.
func (d *drainState) begin(connsBy, requestsBy agent.Instant) {
	d.connsBy, d.requestsBy = connsBy, requestsBy
}

// shorten applies the deadlines of a repeated request where they are earlier.
func (d *drainState) shorten(connsBy, requestsBy agent.Instant) {
	d.connsBy = min(d.connsBy, connsBy)
	d.requestsBy = min(d.requestsBy, requestsBy)
}

// deadline returns until when the open connections delay the stop signal, or 0 if there are none.
func (d *drainState) deadline() agent.Instant {
	switch {
	case d.requests > 0:
		return max(d.requestsBy, d.connsBy)
	case d.conns > 0:
		return d.connsBy
	}
	return 0
}

// webSockets ends the WebSockets of a command. Some servers close theirs after the stop signal. Others wait
// for their clients before they save their data, so that wait is added to the stop timeout.
type webSockets struct {
	open  context.Context // ends when the node is to close the remaining WebSockets
	close context.CancelFunc
	timer *time.Timer

	// The runner's lock guards these.
	count  int
	stopBy agent.Instant // the extended stop deadline, or 0
}
