// Package tunnel carries one TCP connection inside another, the carrier. It preserves half-closes
// and distinguishes a failure from the end of the data, even through a proxy or TLS.
//
// Both ends call [Carry]; hops in between call [Join]. Heartbeats detect a silent peer within
// seconds. At most one chunk is buffered in each direction, so a slow reader slows the writer.
package tunnel

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// chunk is the maximum payload of a frame.
	chunk = 32 << 10
	// beat is the heartbeat interval, and silence the timeout.
	beat    = 2 * time.Second
	silence = 8 * time.Second
)

// Control frames, sent in place of a length.
const (
	markAlive = 0
	markSeen  = 0xFFFE // acknowledges markEnd
	markEnd   = 0xFFFF // the sender's connection reached EOF
)

var errSilent = errors.New("the other end of the tunnel stopped responding")

// Carry copies between conn and its counterpart at the other end of carrier until both directions
// end. On failure it resets conn, so that its peer does not see EOF. It closes both connections.
func Carry(conn net.Conn, carrier io.ReadWriteCloser) error {
	e := &end{conn: conn, carrier: carrier, writing: make(chan struct{}, 1)}
	over := make(chan struct{})
	e.others.Go(func() { e.live(over) })
	e.others.Go(func() {
		if err := e.send(); err != nil {
			e.fail(err)
		}
	})
	err := e.receive()
	if err != nil {
		e.fail(err)
	}
	close(over)
	carrier.Close()
	conn.Close()
	e.others.Wait()
	if first := e.failed.Load(); first != nil {
		return *first
	}
	return nil
}

// end is one end of a tunnel.
type end struct {
	conn    net.Conn
	carrier io.ReadWriteCloser
	others  sync.WaitGroup
	writing chan struct{} // lock for writes to the carrier
	ended   atomic.Bool   // conn reached EOF
	failed  atomic.Pointer[error]
}

// fail aborts both connections and keeps the first error.
func (e *end) fail(err error) {
	if e.failed.CompareAndSwap(nil, &err) {
		if t, ok := e.conn.(interface{ SetLinger(int) error }); ok {
			_ = t.SetLinger(0) // makes Close reset the connection
		}
		e.conn.Close()
		e.carrier.Close()
	}
}

func (e *end) write(b []byte) error {
	e.writing <- struct{}{}
	defer func() { <-e.writing }()
	_, err := e.carrier.Write(b)
	return err
}

func (e *end) mark(m uint16) error { return e.write(binary.BigEndian.AppendUint16(nil, m)) }

// live sends heartbeats while the carrier is idle.
func (e *end) live(over <-chan struct{}) {
	next := time.NewTicker(beat)
	defer next.Stop()
	for {
		select {
		case <-over:
			return
		case <-next.C:
		}
		select {
		case e.writing <- struct{}{}:
			_, _ = e.carrier.Write([]byte{0, 0}) // receive notices a failed carrier
			<-e.writing
		default:
		}
	}
}

// send copies from the connection to the carrier.
func (e *end) send() error {
	b := make([]byte, 2+chunk)
	for {
		n, err := e.conn.Read(b[2:])
		if n > 0 {
			binary.BigEndian.PutUint16(b, uint16(n))
			if err := e.write(b[:2+n]); err != nil {
				return err
			}
		}
		switch {
		case err == io.EOF:
			e.ended.Store(true)
			return e.mark(markEnd)
		case err != nil:
			return err
		}
	}
}

// receive copies from the carrier to the connection until both EOFs are acknowledged.
func (e *end) receive() error {
	quiet := time.AfterFunc(silence, func() { e.fail(errSilent) })
	defer quiet.Stop()
	b, told := make([]byte, chunk), make(chan struct{})
	for theirs, ours := false, false; !theirs || !ours; {
		quiet.Reset(silence)
		if _, err := io.ReadFull(e.carrier, b[:2]); err != nil {
			if theirs && e.ended.Load() {
				return nil // the peer finished first
			}
			return fmt.Errorf("tunnel failed: %w", err)
		}
		switch n := binary.BigEndian.Uint16(b); {
		case n == markAlive:
		case n == markSeen:
			ours = true
		case n == markEnd && !theirs:
			theirs = true
			if c, ok := e.conn.(interface{ CloseWrite() error }); ok {
				_ = c.CloseWrite() // a closed connection shows up on the next read
			}
			e.others.Go(func() { // sending may block, and heartbeats must still be read
				defer close(told)
				if err := e.mark(markSeen); err != nil && !e.ended.Load() {
					e.fail(err)
				}
			})
		case n > chunk || theirs:
			return fmt.Errorf("invalid tunnel frame: %#x", n)
		default:
			if _, err := io.ReadFull(e.carrier, b[:n]); err != nil {
				return fmt.Errorf("tunnel failed: %w", err)
			}
			quiet.Stop() // the reader may be slow
			if _, err := e.conn.Write(b[:n]); err != nil {
				return err
			}
		}
	}
	<-told
	return nil
}

// Join copies between a and b until either ends, then closes both.
func Join(a, b net.Conn) {
	var back sync.WaitGroup
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		a.Close()
		b.Close()
	}
	back.Go(func() { pass(a, b) })
	pass(b, a)
	back.Wait()
}
