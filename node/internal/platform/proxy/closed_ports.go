package proxy

import (
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// codePortClosed refuses a connection to a sibling that runs but does not listen. Only proxies see it.
	codePortClosed sup.Code = "port_closed"
	// maxClosedPorts bounds the memory that a port scan can take.
	maxClosedPorts = 4096
	// foreignListenerTTL is how long the proxy believes that a listener on the host is not the command's. The
	// node can overlook the owner of a socket while that process forks.
	foreignListenerTTL = time.Second
)

// closedPorts holds the ports of siblings on the host's network that the node has found closed. The proxy repeats
// such a refusal until the kernel lists other listeners on the port, so that waiting clients cost the node nothing.
type closedPorts struct {
	mu       sync.Mutex
	byTarget map[Target]*closedPort // by portKey
}

type closedPort struct {
	route   *guardian.Route
	refusal *mux.Refusal
	// listeners are the sockets that the node has rejected. They were listed before the node was asked, so
	// a socket that has opened since then counts as a change.
	listeners []uint32
}

// portKey omits what differs between the attempts of one connect.
func portKey(t Target) Target {
	t.LastResort = false
	return t
}

func (c *closedPorts) add(t Target, port *closedPort) {
	ttl := connectTimeout
	if len(port.listeners) > 0 {
		ttl = foreignListenerTTL
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byTarget == nil {
		c.byTarget = map[Target]*closedPort{}
	}
	if key := portKey(t); c.byTarget[key] == nil && len(c.byTarget) < maxClosedPorts {
		c.byTarget[key] = port
		time.AfterFunc(ttl, func() { c.remove(t, port) })
	}
}

func (c *closedPorts) remove(t Target, port *closedPort) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if key := portKey(t); c.byTarget[key] == port {
		delete(c.byTarget, key)
	}
}

// check returns the node's refusal if it still holds. Otherwise it returns the listeners that it has seen.
func (c *closedPorts) check(t Target) (listeners []uint32, refusal error) {
	c.mu.Lock()
	port := c.byTarget[portKey(t)]
	c.mu.Unlock()
	if port == nil {
		return nil, nil
	}
	listeners, err := port.route.Listeners() // the node explains a failure
	if err == nil && slices.Equal(listeners, port.listeners) {
		return nil, ProblemOf(port.refusal)
	}
	c.remove(t, port)
	return listeners, nil
}
