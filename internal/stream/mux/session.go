package mux

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-yamux/v5"
)

const (
	pingInterval = 2 * time.Second
	// pingTimeout is when an unanswered ping gives way to the next.
	pingTimeout = 3 * time.Second
	// silentIntervals is the number of ping intervals without a byte from the peer that end a session.
	silentIntervals = 3

	// A stream's receive window begins at 256 KiB and grows up to maxWindow during a fast transfer.
	maxWindow = 4 << 20
	// maxWindowGrowth bounds the growth of all windows in the process.
	maxWindowGrowth = 64 << 20
)

// session is a yamux session with its own failure detection. The keepalive and the write timeout of
// yamux would end a healthy session on a slow link, where pings queue behind data.
type session struct {
	*yamux.Session
	conn     *carrierConn
	watchers sync.WaitGroup
}

// newSession takes ownership of carrier.
func newSession(carrier io.ReadWriteCloser, client bool) (s *session, err error) {
	c := yamux.DefaultConfig()
	c.LogOutput = io.Discard
	c.AcceptBacklog = MaxPending
	c.MaxIncomingStreams = MaxStreams
	c.MaxMessageSize = maxFrame
	c.MaxStreamWindowSize = maxWindow
	c.EnableKeepAlive, c.ConnectionWriteTimeout = false, pingTimeout
	start := yamux.Server
	if client {
		start = yamux.Client
	}
	s = &session{conn: &carrierConn{ReadWriteCloser: carrier}}
	if s.Session, err = start(s.conn, c, func() (yamux.MemoryManager, error) { return new(window), nil }); err != nil {
		carrier.Close()
		return nil, err
	}
	// A peer that only sends data hears nothing else from this side.
	s.watchers.Go(func() { s.everyInterval(func() { _, _ = s.Ping() }) })
	silent := 0 // counted in ticks, so that a pause of this process is not blamed on the peer
	s.watchers.Go(func() {
		s.everyInterval(func() {
			silent++
			if s.conn.heard.Swap(false) {
				silent = 0
			} else if silent >= silentIntervals {
				s.Close()
			}
		})
	})
	return s, nil
}

func (s *session) everyInterval(f func()) {
	tick := time.NewTicker(pingInterval)
	defer tick.Stop()
	for {
		select {
		case <-s.CloseChan():
			return
		case <-tick.C:
			f()
		}
	}
}

// close discards the frames that are still queued.
func (s *session) close() {
	s.Close()
	s.watchers.Wait()
}

// flush waits until the peer has received all frames. Pings overtake queued frames, and a call may
// join an earlier ping, so it takes two answers in a row with nothing else sent.
func (s *session) flush(ctx context.Context) {
	defer context.AfterFunc(ctx, func() { s.Close() })()
	for answers := 0; answers < 2 && !s.IsClosed(); answers++ {
		sent := s.conn.frames.Load()
		if _, err := s.Ping(); err != nil || s.conn.frames.Load() != sent {
			answers = -1
		}
	}
}

// carrierConn observes the traffic of a session and ignores its deadlines.
type carrierConn struct {
	io.ReadWriteCloser
	heard  atomic.Bool
	frames atomic.Uint64 // sent, except pings
	resets resetWatcher
}

func (c *carrierConn) Read(b []byte) (int, error) {
	n, err := c.ReadWriteCloser.Read(b)
	if n > 0 {
		c.heard.Store(true)
		c.resets.scan(b[:n])
	}
	return n, err
}

// Write is called with one whole frame, whose second byte is its type.
func (c *carrierConn) Write(frame []byte) (int, error) {
	const typePing = 2
	if frame[1] != typePing {
		defer c.frames.Add(1)
	}
	return c.ReadWriteCloser.Write(frame)
}

func (*carrierConn) LocalAddr() net.Addr              { return nil }
func (*carrierConn) RemoteAddr() net.Addr             { return nil }
func (*carrierConn) SetDeadline(time.Time) error      { return nil }
func (*carrierConn) SetReadDeadline(time.Time) error  { return nil }
func (*carrierConn) SetWriteDeadline(time.Time) error { return nil }

// windowGrowth is the part of maxWindowGrowth that is in use.
var windowGrowth atomic.Int64

// window accounts for the receive window of one stream.
type window struct {
	mu    sync.Mutex
	grown int64
	done  bool
}

var errWindowLimit = errors.New("window limit reached")

// ReserveMemory always grants the initial window, because a refusal would end the session.
func (w *window) ReserveMemory(size int, priority uint8) error {
	const initial = 255
	if priority == initial {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if windowGrowth.Add(int64(size)) > maxWindowGrowth || w.done {
		windowGrowth.Add(-int64(size))
		return errWindowLimit
	}
	w.grown += int64(size)
	return nil
}

// ReleaseMemory is never called, because windows do not shrink.
func (*window) ReleaseMemory(int) {}

func (w *window) Done() {
	w.mu.Lock()
	defer w.mu.Unlock()
	windowGrowth.Add(-w.grown)
	w.grown, w.done = 0, true
}
