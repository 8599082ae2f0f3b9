//go:build !linux

package privatenet

import (
	"errors"
	"net"
	"net/netip"
)

// Destination always fails, because containers need Linux.
func Destination(*net.TCPConn) (netip.AddrPort, error) {
	return netip.AddrPort{}, errors.ErrUnsupported
}
