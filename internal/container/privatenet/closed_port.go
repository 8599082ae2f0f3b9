package privatenet

// ClosedPortError reports that a command runs, but does not listen on a port.
type ClosedPortError struct {
	Message string
	Port    uint16

	// These fields are zero for a command on the host's network.
	Init    int    // the container's first process
	Network uint64 // the inode of its network
}

func (e *ClosedPortError) Error() string { return e.Message }
