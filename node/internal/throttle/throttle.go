package throttle

import (
	"context"
	"net"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// slice is how long continuous work runs between two rests.
	slice = 100 * time.Millisecond
	// restFactor is the length of a rest in units of the work before it.
	restFactor = 9
	// checkInterval is how often a rest checks whether it can end early.
	checkInterval = 50 * time.Millisecond
)

// RestAfter returns how long a busy node rests after the given work. More than a slice does not count,
// because it may have been spent waiting for a disk or the network.
func RestAfter(work time.Duration) time.Duration { return restFactor * min(work, slice) }

// Busy reports whether the node's grant is late or its leader is new. A nil Busy never slows work down.
type Busy func() bool

// Rest follows a piece of work that took the given time. It ends early if the node is no longer busy, or
// if ctx is done.
func (busy Busy) Rest(ctx context.Context, work time.Duration) {
	for rest := RestAfter(work); rest > 0 && busy != nil && busy(); rest -= checkInterval {
		if !poll.Sleep(ctx, min(rest, checkInterval)) {
			return
		}
	}
}

// Pacer returns a function that one goroutine calls often during continuous work. It rests after each
// slice.
func (busy Busy) Pacer(ctx context.Context) func() {
	resumed := time.Now()
	return func() {
		if work := time.Since(resumed); work >= slice {
			busy.Rest(ctx, work)
			resumed = time.Now()
		}
	}
}

// Conn gives each direction of a connection a Pacer.
func (busy Busy) Conn(conn net.Conn) net.Conn {
	ctx := context.Background() // a rest takes less than a second
	return pacedConn{conn, busy.Pacer(ctx), busy.Pacer(ctx)}
}

type pacedConn struct {
	net.Conn
	afterRead, afterWrite func()
}

func (c pacedConn) Read(p []byte) (int, error) {
	defer c.afterRead()
	return c.Conn.Read(p)
}

func (c pacedConn) Write(p []byte) (int, error) {
	defer c.afterWrite()
	return c.Conn.Write(p)
}
