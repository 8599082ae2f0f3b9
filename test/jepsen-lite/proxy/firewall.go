package proxy

import "golang.org/x/sys/unix"

// ClosePort drops all attempts to connect to a node until Join, as a firewall does. Existing connections
// continue, and the node can still open new ones.
func (n *Net) ClosePort(node string) error {
	// A socket filter on a listener sees only the packets of new connections.
	dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	for _, l := range n.links {
		if l.to != node {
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

// openPort undoes ClosePort for one link.
func (l *link) openPort() error {
	return l.ControlListener(func(fd int) error {
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0); err != unix.ENOENT {
			return err
		}
		return nil // it was not closed
	})
}
