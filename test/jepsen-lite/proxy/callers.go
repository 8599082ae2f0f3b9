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

	mu     sync.Mutex // guards what follows, and is held during a look
	looked time.Time
	made   map[[2]int]string // by the ports of both ends, the caller's first
}

// of is the node that made an accepted connection; empty = it is nobody's.
func (c *callers) of(conn net.Conn) string {
	came := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.looked.After(came) {
		c.looked = time.Now()
		c.look()
	}
	return c.made[[2]int{portOf(conn.RemoteAddr().String()), portOf(conn.LocalAddr().String())}]
}

func (c *callers) look() {
	c.made = make(map[[2]int]string)
	sockets, _ := proc.Sockets() // whoever is not found is nobody's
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
