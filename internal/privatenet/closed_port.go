package privatenet

import "net/netip"

// ClosedPortError reports that a command runs, but does not listen on a port.
type ClosedPortError struct {
	Message string

	// For a private container, these fields let another process try the port again.
	To      netip.AddrPort
	Init    int    // the container's first process
	Network uint64 // the inode of its network
}

func (e *ClosedPortError) Error() string { return e.Message }
