package proxy

import (
	"net"
	"sync"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

// callers maps connections to nodes. Reading the kernel's table is slow, so concurrent lookups
// share one read.
type callers struct {
	nodes func() map[string]int // their processes

	mu     sync.Mutex // guards the fields below, and is held during a scan
	looked time.Time
	made   map[[2]int]string // by the ports of both ends, the caller's first
}

// of returns the node that dialed an accepted connection, or "" if it is unknown.
func (c *callers) of(conn net.Conn) string {
	came := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.looked.After(came) {
		c.looked = time.Now()
		c.scan()
	}
	return c.made[[2]int{portOf(conn.RemoteAddr().String()), portOf(conn.LocalAddr().String())}]
}

func (c *callers) scan() {
	c.made = make(map[[2]int]string)
	sockets, _ := proc.Sockets() // callers that are not found stay unidentified
	owner := make(map[uint64]string)
	for name, pid := range c.nodes() {
		held, _ := proc.SocketsOf(pid)
		for inode := range held {
			owner[inode] = name
		}
	}
	for _, s := range sockets {
		if name := owner[s.Inode]; name != "" {
			c.made[[2]int{s.LocalPort, s.RemotePort}] = name
		}
	}
}
