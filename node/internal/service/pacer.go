package service

import (
	"net"
	"time"
)

// A transfer checks the lease after each pacedBytes, and waits for at most maxPause. It therefore ends even
// if the lease stays late.
const (
	pacedBytes = 128 << 10
	maxPause   = time.Second
	pauseStep  = 50 * time.Millisecond
)

// Pacer returns a function that one goroutine of a transfer calls with the size of each read or write. It
// pauses while the node's lease is late, since the transfer may be the cause (F3).
func (h *Host) Pacer() func(n int) {
	unchecked := 0
	return func(n int) {
		unchecked += n
		if unchecked < pacedBytes {
			return
		}
		unchecked = 0
		for end := time.Now().Add(maxPause); h.LeaseIsLate() && time.Now().Before(end); {
			time.Sleep(pauseStep)
		}
	}
}

// Paced gives each direction of a connection a Pacer.
func (h *Host) Paced(conn net.Conn) net.Conn { return pacedConn{conn, h.Pacer(), h.Pacer()} }

type pacedConn struct {
	net.Conn
	afterRead, afterWrite func(n int)
}

func (c pacedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.afterRead(n)
	return n, err
}

func (c pacedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.afterWrite(n)
	return n, err
}
