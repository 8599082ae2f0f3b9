package privatenet

// ClosedPortError reports that a command runs, but does not listen on a port.
type ClosedPortError struct {
	Message     string
	Port        uint16
	InContainer bool // the port is not in the host's network
}

func (e *ClosedPortError) Error() string { return e.Message }
