package virtual

import (
	"context"
	"net"
	"os"
	"syscall"
	"time"
)

// Fault is a way in which the new connections of an address fail. Its existing connections continue.
type Fault string

// A firewall or a proxy causes the first four faults, so the address still reaches itself.
const (
	AcceptsNothing     Fault = "accepts nothing"
	CannotDial         Fault = "cannot dial"
	NoNewConnections   Fault = "neither accepts nor dials"
	HandshakesHang     Fault = "accepts only TCP"
	NoDescriptors      Fault = "has no descriptors" // dials fail at once, and only the kernel accepts
	HandshakesRejected Fault = "fails handshakes"   // in both directions, as with an expired certificate
)

// Faults lists all faults.
var Faults = []Fault{AcceptsNothing, CannotDial, NoNewConnections, HandshakesHang, NoDescriptors, HandshakesRejected}

// Break gives an address a fault until Heal. The fault outlasts restarts.
func (n *Network) Break(addr string, f Fault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults[addr] = f
	n.dialsBroken = n.dialsBroken || f != AcceptsNothing
}

// BrokeDialsSince reports whether any address has had a fault other than AcceptsNothing after t.
func (n *Network) BrokeDialsSince(t time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dialsBroken || n.dialsHealed.After(t)
}

// passFirewall repeats a dropped attempt to connect every second, as TCP begins to.
func (n *Network) passFirewall(ctx context.Context, l link) error {
	for {
		n.mu.Lock()
		from, to := n.faults[l.from], n.faults[l.to]
		n.mu.Unlock()
		if from == NoDescriptors {
			time.Sleep(n.Latency(l.from, l.from))
			return &net.OpError{Op: "dial", Err: os.NewSyscallError("socket", syscall.EMFILE)}
		}
		leaves := from != CannotDial && from != NoNewConnections
		enters := to != AcceptsNothing && to != NoNewConnections
		if leaves && enters || l.from == l.to {
			return nil
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return &net.OpError{Op: "dial", Err: ctx.Err()}
		}
	}
}

// certificateExpired is a TLS record with that fatal alert (RFC 8446, section 6).
var certificateExpired = []byte{21, 3, 3, 0, 2, 2, 45}

// breakHandshake reports whether a fault keeps a new connection from the listening process. n.mu must be held.
func (n *Network) breakHandshake(dialed *conn) bool {
	l := dialed.out.link
	from, to := n.faults[l.from], n.faults[l.to]
	if from == HandshakesRejected || to == HandshakesRejected {
		dialed.in.segments = []segment{{data: certificateExpired}}
		dialed.in.ended = true
		return true
	}
	return to == NoDescriptors || to == HandshakesHang && l.from != l.to
}
