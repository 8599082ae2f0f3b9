// Package peers locates and calls the other nodes of a cluster.
package peers

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Client calls other nodes on behalf of the local one.
type Client struct {
	Stagger atomic.Int64 // lease.Grant.Stagger of the last grant

	Name sup.NodeName // the local node
	Port *rpc.Port
	Book *Book
	// ListenWarning says why other hosts cannot reach Port, or is empty. It is set before the node calls others.
	ListenWarning string

	id    atomic.Pointer[raft.ServerID]
	lease atomic.Pointer[fsm.Lease]

	sustainedRTT atomic.Int64 // the lowest of the latest measurements
}

// NewClient returns a Client for the node with the given Raft ID.
func NewClient(id raft.ServerID, port *rpc.Port, book *Book, l fsm.Lease) *Client {
	c := &Client{Name: rpc.NodeOf(id), Port: port, Book: book}
	c.SetID(id)
	c.SetLease(l)
	return c
}

// ID returns the Raft ID that the local node has, or would have as a server.
func (c *Client) ID() raft.ServerID { return *c.id.Load() }

// SetID replaces the Raft ID with the one recorded in the Raft store.
func (c *Client) SetID(id raft.ServerID) { c.id.Store(&id) }

// Lease returns the last known cluster lease settings, which may differ from the config file.
func (c *Client) Lease() fsm.Lease { return *c.lease.Load() }

// SetLease records the cluster's lease settings.
func (c *Client) SetLease(l fsm.Lease) { c.lease.Store(&l) }

// Stall returns T_stall of docs/internals/protocol.md.
func (c *Client) Stall() time.Duration { return time.Duration(c.Lease().Stall()) }

// Server returns the named server with its most likely address.
func (c *Client) Server(name sup.NodeName) Server { return Server{Name: name, Addr: c.Book.Addr(name)} }

// CallTimeout returns the timeout of a short call to one server.
func (c *Client) CallTimeout() time.Duration { return c.Port.Timeout(time.Second) }

// Call calls a server at each of its known addresses in turn, for at most CallTimeout in total.
func (c *Client) Call(ctx context.Context, s Server, method string, req, resp any) (err error) {
	limit := c.CallTimeout()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	addrs := c.Book.Addrs(s.Name)
	if len(addrs) == 0 {
		addrs = []string{s.Addr}
	}
	for i, addr := range addrs {
		one, cancel := context.WithTimeout(ctx, limit/time.Duration(len(addrs)-i+1)+limit/10)
		err = c.Port.Call(one, addr, s.Name, method, req, resp)
		cancel()
		if err == nil {
			c.Book.MarkReachable(s.Name, addr)
			return nil
		}
		if refused, ok := errors.AsType[*rpc.RefusedError](err); ok && refused.TooOld {
			break // a dead address must not hide that the server is running
		}
	}
	if !errors.Is(err, context.Canceled) {
		c.Book.MarkFailed(s.Name)
	}
	return err
}

// BackgroundPause returns a random delay for calls that every node repeats. It is zero in a small
// cluster and grows with the stagger, so that these calls do not compete with renewals.
func (c *Client) BackgroundPause() time.Duration {
	least := 4 * time.Duration(c.Stagger.Load())
	return least + rand.N(1+least)
}

// Describe explains a failed call to an operator.
func Describe(err error) string {
	var refused *rpc.RefusedError
	var network *net.OpError
	switch {
	case errors.As(err, &refused):
		return "it refuses this node: " + refused.Why
	case errors.Is(err, context.DeadlineExceeded):
		return "no response in time; it may be down, overloaded, behind a firewall or on a very slow network"
	case errors.As(err, &network):
		return network.Err.Error()
	}
	return err.Error()
}

// IsUnsupported reports whether the peer does not implement the method, usually because it runs an
// older version.
func IsUnsupported(err error) bool {
	var remote *rpc.RemoteError
	return errors.As(err, &remote) && remote.Unserved()
}
