package proxy

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/mux"
	"github.com/supnode/supnode/node/agent/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// codePortClosed refuses a connection to a sibling that runs but does not listen. Only proxies see it.
	codePortClosed sup.Code = "port_closed"
	// maxClosedPorts bounds the memory that a port scan can take.
	maxClosedPorts = 4096
)

// closedPorts holds the ports of private containers that the node has found closed. The proxy tries them by
// itself until they open, so that waiting clients cost the node nothing. The node does not count the
// connection that finds a port open, which therefore does not delay a stop signal.
type closedPorts struct {
	mu       sync.Mutex
	byTarget map[Target]*closedPort
}

type closedPort struct {
	route   *guardian.Route
	refusal *mux.Refusal
}

func (c *closedPorts) add(t Target, port *closedPort) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byTarget == nil {
		c.byTarget = map[Target]*closedPort{}
	}
	if c.byTarget[t] == nil && len(c.byTarget) < maxClosedPorts {
		c.byTarget[t] = port
		time.AfterFunc(connectTimeout, func() { c.remove(t) })
	}
}

func (c *closedPorts) remove(t Target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byTarget, t)
}

// dial returns neither a connection nor an error if the node must be asked.
func (c *closedPorts) dial(ctx context.Context, t Target) (net.Conn, error) {
	c.mu.Lock()
	port := c.byTarget[t]
	c.mu.Unlock()
	if port == nil {
		return nil, nil
	}
	conn, err := port.route.Dial(ctx)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, ProblemOf(port.refusal)
	}
	c.remove(t)
	if err != nil {
		return nil, nil
	}
	return conn, nil
}
