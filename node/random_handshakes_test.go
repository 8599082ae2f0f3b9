package node

import (
	"bytes"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/test/virtual"
)

// costlyListener models one core that spends randomCluster.handshakeCost on each handshake with an agent.
// Servers do not wait in that queue; package rpc tests their priority.
type costlyListener struct {
	*virtual.Process
	c *randomCluster

	mu        sync.Mutex
	busyUntil time.Time
}

func (l *costlyListener) Accept() (net.Conn, error) {
	conn, err := l.Process.Accept()
	if err != nil || slices.ContainsFunc(l.c.hosts[:l.c.servers], func(h *host) bool { return h.addr == conn.RemoteAddr().String() }) {
		return conn, err
	}
	return &costlyConn{Conn: conn, listener: l}, nil
}

// compute waits for the core, and then occupies it for d.
func (l *costlyListener) compute(d time.Duration) {
	l.mu.Lock()
	wait := max(time.Until(l.busyUntil), 0) + d
	l.busyUntil = time.Now().Add(wait)
	l.mu.Unlock()
	time.Sleep(wait)
}

type costlyConn struct {
	net.Conn
	listener *costlyListener
	charged  bool
}

// The greeting's field Hold in CBOR, and a field that no release knows.
var holdField, unknownField = []byte{0x18, 134, 0xf5}, []byte{0x18, 255, 0xf5}

func (c *costlyConn) Read(b []byte) (int, error) {
	cluster := c.listener.c
	if !c.charged {
		c.charged = true
		const flights = 2
		for range flights {
			c.listener.compute(time.Duration(cluster.handshakeCost.Load()) / flights)
		}
	}
	n, err := c.Conn.Read(b)
	if cluster.earlierServers && bytes.HasSuffix(b[:n], holdField) {
		copy(b[n-len(holdField):], unknownField)
	}
	return n, err
}
