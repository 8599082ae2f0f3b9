//go:build !linux

package privatenet

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
)

// Destination always fails, because containers need Linux.
func Destination(*net.TCPConn) (netip.AddrPort, error) {
	return netip.AddrPort{}, errors.ErrUnsupported
}

// ServeGate always fails too.
func ServeGate(context.Context, syscall.Conn, func(netip.AddrPort) bool) error {
	return errors.ErrUnsupported
}
