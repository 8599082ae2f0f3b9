package proxy

import (
	"net"

	"golang.org/x/sys/unix"
)

// ClosePort drops all attempts to connect to a node until Join, as a firewall does. Existing connections
// continue, and the node can still open new ones.
func (n *Net) ClosePort(node string) error {
	return n.dropDials(func(l *link) bool { return l.to == node })
}

// BlockDials drops the attempts of a node to connect to the others until Join. On a link that all nodes
// share, the caller is known only after TCP has connected, so the handshake hangs there instead.
func (n *Net) BlockDials(node string) error {
	isFromNode := func(l *link) bool { return l.from == node }
	n.hang(isFromNode)
	return n.dropDials(isFromNode)
}

// HangHandshakes accepts new connections to a node until Join, but never passes data on them.
func (n *Net) HangHandshakes(node string) error {
	n.hang(func(l *link) bool { return l.to == node })
	return nil
}

func (n *Net) hang(matches func(*link) bool) {
	for _, l := range n.links {
		if matches(l) {
			l.setHangs(true)
		}
	}
}

func (l *link) setHangs(hangs bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.hung {
		c.Close()
	}
	l.hangs, l.hung = hangs, nil
}

// keepsHanging reports whether a new connection must carry no data.
func (l *link) keepsHanging(c net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hangs {
		l.hung = append(l.hung, c)
	}
	return l.hangs
}

func (n *Net) dropDials(matches func(*link) bool) error {
	// A socket filter on a listener sees only the packets of new connections.
	dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	for _, l := range n.links {
		if !matches(l) {
			continue
		}
		err := l.ControlListener(func(fd int) error {
			return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// openPort lets new connections pass a link again.
func (l *link) openPort() error {
	l.setHangs(false)
	return l.ControlListener(func(fd int) error {
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0); err != unix.ENOENT {
			return err
		}
		return nil // it was not closed
	})
}
