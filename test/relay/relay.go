// Package relay provides a test proxy that can cut connections, discard traffic and record it.
package relay

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// Relay is a proxy in front of an address.
type Relay struct {
	Addr    string
	Swallow atomic.Bool  // discard traffic; an affected connection never delivers data again
	Heard   atomic.Int64 // chunks that clients sent, over all connections

	l      net.Listener
	served sync.WaitGroup
	mu     sync.Mutex // guards both below
	conns  []net.Conn
	tapes  []*bytes.Buffer
}

// New starts a relay to an address. It stops when the test ends.
func New(t testing.TB, to string) *Relay {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &Relay{Addr: l.Addr().String(), l: l}
	r.served.Go(func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				in.Close()
				continue
			}
			r.connect(in, out)
		}
	})
	t.Cleanup(r.close)
	return r
}

func (r *Relay) connect(in, out net.Conn) {
	tape := &bytes.Buffer{}
	r.mu.Lock()
	r.conns, r.tapes = append(r.conns, in, out), append(r.tapes, tape)
	r.mu.Unlock()
	swallowed := &atomic.Bool{}
	r.served.Go(func() {
		r.pass(out, in, swallowed, func(b []byte) {
			r.mu.Lock()
			tape.Write(b)
			r.mu.Unlock()
			r.Heard.Add(1)
		})
	})
	r.served.Go(func() { r.pass(in, out, swallowed, func([]byte) {}) })
}

func (r *Relay) pass(dst, src net.Conn, swallowed *atomic.Bool, heard func([]byte)) {
	defer dst.Close()
	b := make([]byte, 4096)
	for {
		n, err := src.Read(b)
		if err != nil {
			return
		}
		heard(b[:n])
		if r.Swallow.Load() {
			swallowed.Store(true)
		}
		if swallowed.Load() {
			continue
		}
		if _, err := dst.Write(b[:n]); err != nil {
			return
		}
	}
}

// Said returns the bytes that clients sent, per connection.
func (r *Relay) Said() (said [][]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, tape := range r.tapes {
		said = append(said, bytes.Clone(tape.Bytes()))
	}
	return said
}

// Cut closes all connections through it.
func (r *Relay) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		c.Close()
	}
	r.conns = nil
}

func (r *Relay) close() {
	r.l.Close()
	r.Cut()
	r.served.Wait()
}
