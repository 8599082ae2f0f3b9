package guardian

import (
	"net/netip"
	"time"
)

// A Route leads to a listening socket of a command. With it, another process can make the same checked
// connections as the runner.
type Route struct {
	To     netip.AddrPort
	Device uint32        // the index of the interface to which the socket is bound, or 0
	Socket uint32        // the inode of the socket
	Valid  time.Duration // how long the route may be used
}
