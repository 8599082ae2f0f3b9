package faultproxy

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

// The bounds of one direction of a connection. A full queue blocks the sender, as TCP does.
const (
	chunkSize = 32 << 10
	maxChunks = 256
)

// Faults affect the traffic in one direction. They never reorder it.
type Faults struct {
	Held  bool // data and EOF arrive after the hold ends, like retransmissions after a partition
	Delay time.Duration
	Loss  float64 // the probability that a chunk is delayed by another RTO
	RTO   time.Duration
}

// Gate applies faults to one direction of any number of connections. The zero value has none.
type Gate struct {
	// Filter, if set, sees each chunk of data and discards it by returning false.
	Filter func([]byte) bool

	mu      sync.Mutex // guards the rest
	faults  Faults
	changed chan struct{} // closed at the next change; nil if nobody has waited
}

// Set changes the faults, also for the data that is already waiting.
func (g *Gate) Set(change func(*Faults)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.faults)
	if g.changed != nil {
		close(g.changed)
		g.changed = nil
	}
}

// pass waits until data that was sent at the given time is due. It returns false if ctx is done.
func (g *Gate) pass(ctx context.Context, sent time.Time) bool {
	for first := true; ctx.Err() == nil; first = false {
		g.mu.Lock()
		if g.changed == nil {
			g.changed = make(chan struct{})
		}
		f, changed := g.faults, g.changed
		g.mu.Unlock()
		if first && rand.Float64() < f.Loss {
			sent = sent.Add(f.RTO)
		}
		var due <-chan time.Time
		if !f.Held {
			wait := time.Until(sent.Add(f.Delay))
			if wait <= 0 {
				return true
			}
			due = time.After(wait)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-due:
		}
	}
	return false
}

// pump copies src to dst through g. The end of src is delayed like data, and a failure of dst
// travels back through the reverse gate. abort resets both connections.
func pump(ctx context.Context, abort func(), dst, src net.Conn, g, reverse *Gate) {
	type chunk struct {
		data []byte
		sent time.Time
	}
	queue := make(chan chunk, maxChunks)
	var readErr error // valid once queue is closed
	go func() {
		defer close(queue)
		for buf := make([]byte, chunkSize); readErr == nil; {
			var n int
			n, readErr = src.Read(buf)
			if n > 0 && (g.Filter == nil || g.Filter(buf[:n])) {
				queue <- chunk{bytes.Clone(buf[:n]), time.Now()}
			}
		}
	}()
	for c := range queue { // after an abort, this drains the queue until the reader has stopped
		if g.pass(ctx, c.sent) {
			if _, err := dst.Write(c.data); err != nil && reverse.pass(ctx, time.Now()) {
				abort()
			}
		}
	}
	if g.pass(ctx, time.Now()) && readErr == io.EOF {
		_ = dst.(*net.TCPConn).CloseWrite()
	} else {
		abort()
	}
}
