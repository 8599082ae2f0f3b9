package proxy

import (
	"context"
	"net"
	"os"

	"github.com/supnode/supnode/internal/host/inplace"
)

// A proxy exits when its tie closes. Without a keeper, the tie is the control socket. With one, it is a second
// socket, of which the keeper holds a duplicate. A crash of the node then closes only the control socket, and
// the proxy retires as in a restart in place.

// tie returns the node's end of the tie of a new proxy.
func (m *Manager) tie(p *instance) *net.UnixConn {
	if m.Keeper == nil {
		return p.conn
	}
	near, far, err := socketPair()
	if err != nil { // only its connections would not survive a crash
		return p.conn
	}
	defer far.Close()
	m.mu.Lock()
	m.ties = append(m.ties, near)
	m.mu.Unlock()
	m.record()
	_ = p.send(p.attached, message{Op: opTie}, far) // the receiver notices a failure
	return near
}

// untie makes a proxy exit, although the keeper may still have a duplicate of its tie.
func untie(tie *net.UnixConn) {
	_ = tie.CloseWrite() // it may be closed already
	tie.Close()
}

// record gives the keeper the proxies, all of which a crash would retire.
func (m *Manager) record() {
	m.Keeper.Record(handoverPart, func(h *inplace.Handover) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.saveProxies(h, m.ties)
	})
}

// watchTie ends the proxy when its tie closes. It runs until then, or until the process exits.
func (s *server) watchTie(tie *os.File, exit context.CancelFunc) {
	if conn, err := unixConn(tie); err == nil {
		node := newControl(conn)
		for m, err := node.receive(); err == nil; m, err = node.receive() {
			if m.Op == opRules {
				s.router.proxy.Supersede(m.Rules)
			}
		}
	}
	exit()
	s.node.conn.Close()
}
