package httpproxy

import (
	"container/list"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// minIdle protects a client that has just connected or got a response, and is about to send a request.
const minIdle = time.Second

// idleClients holds the clients without a request in progress, the longest idle first. That includes
// those that have not finished their handshake or headers.
type idleClients struct {
	mu    sync.Mutex
	queue list.List
}

// track is the ConnState hook of a server.
func (q *idleClients) track(conn net.Conn, state http.ConnState) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	c := conn.(*client)
	q.mu.Lock()
	defer q.mu.Unlock()
	if c.place != nil {
		q.queue.Remove(c.place)
		c.place = nil
	}
	if state == http.StateNew || state == http.StateIdle {
		c.place, c.idleSince = q.queue.PushBack(c), time.Now()
	}
}

// closeOldest disconnects one client, and reports whether there was any that has been idle for long enough.
func (q *idleClients) closeOldest() bool {
	q.mu.Lock()
	first := q.queue.Front()
	if first == nil || time.Since(first.Value.(*client).idleSince) < minIdle {
		q.mu.Unlock()
		return false
	}
	c := q.queue.Remove(first).(*client)
	c.place = nil
	q.mu.Unlock()
	c.Close()
	return true
}
