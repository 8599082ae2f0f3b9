// Package relay is an implementation detail that sets up a fault proxy for a test, to cut connections,
// discard traffic and record it.
package relay

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/internal/testenv/faultproxy"
)

// Relay is a proxy in front of an address.
type Relay struct {
	faultproxy.Proxy
	Swallow atomic.Bool  // discard traffic; an affected connection never delivers data again
	Heard   atomic.Int64 // chunks that clients sent, over all connections

	t     testing.TB
	mu    sync.Mutex // guards tapes
	tapes []*bytes.Buffer
}

// New starts a relay to an address. It stops when the test ends.
func New(t testing.TB, to string) *Relay {
	t.Helper()
	r := &Relay{t: t}
	r.Target, r.Gates = to, r.gates
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

func (r *Relay) gates(net.Conn) (there, back *faultproxy.Gate) {
	var swallowed atomic.Bool
	deliver := func([]byte) bool {
		swallowed.CompareAndSwap(false, r.Swallow.Load())
		return !swallowed.Load()
	}
	var tape bytes.Buffer
	record := func(data []byte) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		if tape.Len() == 0 {
			r.tapes = append(r.tapes, &tape)
		}
		tape.Write(data)
		r.Heard.Add(1)
		return deliver(data)
	}
	return &faultproxy.Gate{Filter: record}, &faultproxy.Gate{Filter: deliver}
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

// Cut resets the current connections.
func (r *Relay) Cut() {
	if err := errors.Join(r.Set(faultproxy.Reset), r.Set(faultproxy.Pass)); err != nil {
		r.t.Error(err)
	}
}
