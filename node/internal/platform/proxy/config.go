package proxy

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/stream/mux"
	sup "github.com/supnode/supnode/supervisor"
)

// Config is what the proxy knows about its node and the cluster. The values that it refers to are
// never modified.
type Config struct {
	Node     sup.NodeName
	Files    int           // how many descriptors the proxy may use
	Latency  time.Duration // the network's share of a timeout
	Services fsm.Services
	Routes   RouteConfig
}

// hasBackend reports whether other nodes may send connections to this one.
func (c *Config) hasBackend() bool {
	return c.hasSibling() || slices.ContainsFunc(c.Services.Routes, func(r fsm.Route) bool {
		return slices.ContainsFunc(r.Replicas(), func(b fsm.Backend) bool { return b.Node == c.Node })
	}) || slices.ContainsFunc(c.Services.Ports, func(s fsm.Service) bool {
		return slices.ContainsFunc(s.Backends, func(b fsm.Backend) bool { return b.Node == c.Node })
	})
}

// Kind selects the handler of a listener.
type Kind string

// KindPort is a published port, whose name is its listen address.
const KindPort Kind = "publish"

// KindMapped is the host's port of a container with port and container_port. Its name is that of the child.
const KindMapped Kind = "port"

// Socket is a listening TCP socket or a bound UDP socket.
type Socket interface {
	syscall.Conn
	io.Closer
}

// Listener describes a listening socket.
type Listener struct {
	Kind Kind
	Name string
	// Target is the container of a listener of KindMapped.
	Target Target
}

// PortListener returns the listener of a published port.
func PortListener(listen sup.ListenAddr) Listener {
	return Listener{Kind: KindPort, Name: string(listen)}
}

// String returns the name of the socket in a handover.
func (l Listener) String() string { return string(l.Kind) + " " + l.Name }

// Target is a port of a command on this node.
type Target struct {
	Key  sup.Key
	Inc  sup.Incarnation
	Port int
	// LastResort accepts an unready command, because the caller has found no ready one.
	LastResort bool
	// Route marks a connection that carries the requests of a route, for which a stop waits longer.
	Route bool
	// WebSocket marks a connection that the node closes if a stopping command does not.
	WebSocket bool
	// Sibling marks a connection from a private container.
	Sibling bool
	// Mapped marks a connection to the host's port of a container.
	Mapped bool
}

// RefusalOf converts an error for a stream's status.
func RefusalOf(err error) *mux.Refusal {
	r := &mux.Refusal{Code: string(sup.CodeNodeUnreachable), Detail: err.Error()}
	if p, ok := errors.AsType[*sup.Problem](err); ok {
		r.Code, r.Detail = string(p.Code), cmp.Or(p.Detail, r.Detail)
	}
	return r
}

// ProblemOf is the inverse of RefusalOf.
func ProblemOf(r *mux.Refusal) *sup.Problem {
	return &sup.Problem{Code: sup.Code(r.Code), Detail: r.Detail}
}
