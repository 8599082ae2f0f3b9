package rpc

import (
	"fmt"
	"net"

	"github.com/supnode/supnode/internal/host/localpeer"
	sup "github.com/supnode/supnode/supervisor"
)

// Without TLS, only its user distinguishes a node from any other process of the host.

const localRemedy = "run the nodes as one user, set rpc.tls, or set rpc.insecure: true"

// checksUser reports whether the user at the other end of a connection matters. A connection in memory has none.
func (p *Port) checksUser(c net.Conn) bool {
	_, isTCP := c.RemoteAddr().(*net.TCPAddr)
	return isTCP && p.tls == nil && !p.cfg.Insecure
}

// checkClient refuses an accepted connection of another user.
func (p *Port) checkClient(c net.Conn) error {
	if !p.checksUser(c) {
		return nil
	}
	if err := localpeer.CheckClient(c.LocalAddr(), c.RemoteAddr()); err != nil {
		return fmt.Errorf("node %s has no rpc.tls and admits only root and its own user, but %w; %s", p.cfg.Node, err, localRemedy)
	}
	return nil
}

// checkServer refuses a dialed connection to another user, who can take the port of a node that is down.
func (p *Port) checkServer(c net.Conn, to sup.NodeName) error {
	if !p.checksUser(c) {
		return nil
	}
	if err := localpeer.CheckListener(c.RemoteAddr().(*net.TCPAddr)); err != nil {
		return fmt.Errorf("without rpc.tls, node %s at %s must run as root or as this node's user, but %w; %s",
			to, c.RemoteAddr(), err, localRemedy)
	}
	return nil
}
